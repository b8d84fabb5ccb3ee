package session

import (
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// BeginUpload implements [link.Meter]. It exempts what belongs to calls already admitted: responses
// from nodes, and the messages of a worker that is running a call.
func (s *session) BeginUpload(head []byte) link.Upload {
	quota := s.quota
	switch w := s.worker.Load(); {
	case w != nil && w.Busy():
		return nil
	case s.peerIsNode():
		if h, _, err := wire.DecodeFrameHeader(head); err == nil && !isRequest(h) {
			return nil
		}
		quota = nil
	case s.currentPrincipal() == nil:
		quota = s.manager.unauthenticatedQuota()
	}
	return s.manager.admission.NewUpload(quota)
}

// Rejected implements [link.Meter].
func (s *session) Rejected(kind link.Kind, head []byte, cause error) {
	var key requestKey
	if s.peer == nil {
		h := wire.Sniff(head)
		if s.failInput(h, rpcerr.From(cause)) {
			return
		}
		key.u = h.U
	} else if h, _, err := wire.DecodeFrameHeader(head); err == nil && isRequest(h) {
		key.id = h.ID
	} else if err == nil && isInput(h) {
		s.peer.FailInput(h.ID, rpcerr.From(cause))
		return
	}
	s.reject(s.replyKind(kind), key, rpcerr.From(cause))
}

// Queued implements [link.Meter]. What is queued for a client also counts as unread.
func (s *session) Queued(delta int64) {
	controller := s.manager.admission
	controller.AddBuffered(s.quota, delta)
	if delta > 0 && s.peerIsNode() {
		return
	}
	if delta = max(delta, -s.unreadQueued); delta != 0 {
		s.unreadQueued += delta
		controller.AddUnread(s.quota, delta)
	}
}

func isRequest(h wire.FrameHeader) bool { return h.Kind == wire.KindCall || h.Kind == wire.KindRequest }
