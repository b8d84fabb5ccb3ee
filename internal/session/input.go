package session

import (
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/wire"
)

// openInput connects a request's input stream to the link.
func (r *pendingRequest) openInput(input *wire.Input) {
	s := r.session
	receiver := s.peer.NewInputReceiver(r.key.id, inputBudget{s})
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

// inputBudget charges input streams to the node and to the session's client.
type inputBudget struct{ *session }

// TryReserve implements [rpc.Budget].
func (s inputBudget) TryReserve(bytes int64) bool {
	return s.manager.admission.TryAddSpare(s.clientQuota(), bytes)
}

// Charge implements [rpc.Budget].
func (s inputBudget) Charge(bytes int64) { s.manager.admission.AddBytes(s.clientQuota(), bytes) }
