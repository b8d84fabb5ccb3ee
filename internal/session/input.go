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

// isInputItem reports whether the frame that starts with head is an item of an open input stream.
func (s *session) isInputItem(head []byte) bool {
	h, _, err := wire.DecodeFrameHeader(head)
	return s.peer != nil && err == nil && h.Kind == wire.KindInput && s.Input(h.ID) != nil
}

// inputBudget charges input streams to the node and to the session's client.
type inputBudget struct{ *session }

// TryReserve implements [rpc.Budget].
func (s inputBudget) TryReserve(bytes int64) bool {
	return s.manager.admission.TryAddSpare(s.clientQuota(), bytes)
}

// Charge implements [rpc.Budget].
func (s inputBudget) Charge(bytes int64) { s.manager.admission.AddBytes(s.clientQuota(), bytes) }
