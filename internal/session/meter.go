package session

import (
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// This file charges the memory in a link's buffers to the node's admission controller, so that the total over all
// links is limited. An upload is a large message that is still arriving. A quota is one client's share of the
// limits.

// BeginUpload implements [link.Meter]. It decides which limits apply to the upload that starts with head:
//
//   - Messages that belong to calls already admitted are exempt, and the result is nil. These are all messages of a
//     worker that is running a call, and a node's frames other than requests. Only a hard memory limit applies to a
//     node's results and stream items.
//   - A node's requests count only against the node-wide limit, because a node relays for many clients.
//   - All unauthenticated peers share one quota.
//   - Any other peer has its own quota.
func (s *session) BeginUpload(head []byte) link.Upload {
	quota := s.quota
	switch w := s.worker.Load(); {
	case w != nil && w.Busy():
		return nil
	case s.peerIsNode():
		if h, _, err := wire.DecodeFrameHeader(head); err == nil && !isRequest(h) {
			return s.beginDownload(h)
		}
		quota = nil
	case s.currentPrincipal() == nil:
		quota = s.manager.unauthenticatedQuota()
	}
	return s.manager.admission.NewUpload(quota)
}

func (s *session) beginDownload(h wire.FrameHeader) link.Upload {
	if download, ok := s.manager.admission.NewDownload(); ok && isOutput(h) {
		return download
	}
	return nil
}

// Rejected implements [link.Meter]. It reports the error of an upload that exceeded a limit and was discarded.
func (s *session) Rejected(kind link.Kind, head []byte, cause error) {
	e := rpcerr.From(cause)
	if allowed, ok := s.manager.admission.SocketAllowance(); ok && e.LacksMemory() {
		s.manager.receiveLimiter.Watch(s.link, allowed)
	}
	s.protocol.discard(kind, head, e)
}

// Queued implements [link.Meter]. It records that the bytes copied into the link's write queue have changed by delta.
// Large messages are not copied, so their senders account for them instead. The copied bytes always count as buffered.
// For a client they also count as unread, and so use up the budget for large results.
func (s *session) Queued(delta int64) {
	controller := s.manager.admission
	controller.AddBuffered(s.quota, delta)
	if delta > 0 && s.peerIsNode() {
		return
	}
	// Subtract no more than was added. A node's bytes count as unread only until its handshake shows that it is a node.
	unreadDelta := max(delta, -s.unreadQueued)
	if unreadDelta != 0 {
		s.unreadQueued += unreadDelta
		controller.AddUnread(s.quota, unreadDelta)
	}
}

func isRequest(h wire.FrameHeader) bool { return h.Kind == wire.KindCall || h.Kind == wire.KindRequest }

func isOutput(h wire.FrameHeader) bool { return h.Kind == wire.KindResult || h.Kind == wire.KindItem }
