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
	s.protocol.discard(kind, head, rpcerr.From(cause))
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
