package session

import (
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/wire"
)

// openInput connects a request's input stream to the link.
func (r *pendingRequest) openInput(request *wire.Request, input *wire.Input) {
	s := r.session
	budget := s.manager.admission.WindowBudget(s.clientQuota())
	receiver := s.peer.NewInputReceiver(r.key.id, request, budget)
	input.Attach(receiver)
	s.mu.Lock()
	defer s.mu.Unlock()
	r.input = receiver
}

// Input implements [rpc.Owner].
func (s *session) Input(id uint64) *rpc.InputReceiver {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.pending.get(requestKey{id: id}); r != nil {
		return r.input
	}
	return nil
}

// isInput reports whether a frame is part of an input stream, which must fail if the frame is discarded.
func isInput(h wire.FrameHeader) bool { return h.Kind == wire.KindInput || h.Kind == wire.KindEnd }
