package session

import (
	"context"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// An input stream carries items from the caller to a running function. The caller may send only as much as the node
// has granted as credit, which a JSON caller receives in "pull" messages. This file routes the incoming items to
// the receiver of their request. If an item must be discarded, the whole stream fails, so that the function never
// sees a gap.

// openInput connects a request's input stream to the link.
func (r *pendingRequest) openInput(input *wire.Input) {
	s := r.session
	budget := s.manager.admission.WindowBudget(s.clientQuota())
	receiver := s.protocol.newInput(r, budget)
	input.Attach(receiver)
	s.mu.Lock()
	defer s.mu.Unlock()
	r.input = receiver
}

// A pullSender grants credit to a JSON caller. It does not refer to the request, which is pooled.
type pullSender struct {
	link   *link.Link
	kind   link.Kind
	u      string
	window *sendWindow
}

// pull grants the caller credit for more bytes. It sends nothing once the request's response is being sent.
func (p pullSender) pull(ctx context.Context, credit int64) {
	if err := p.window.lock(ctx); err != nil {
		return
	}
	defer p.window.unlock()
	_ = p.link.Send(ctx, p.kind, wire.AppendInputPull(nil, wire.InputPull{U: p.u, Bytes: credit}), nil) // a lost link cancels ctx
}

// Input implements [rpc.Owner].
func (s *session) Input(id uint64) *rpc.InputReceiver { return s.inputOf(requestKey{id: id}) }

// inputOf returns the receiver for the input stream of a pending request, or nil.
func (s *session) inputOf(key requestKey) *rpc.InputReceiver {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r := s.pending.get(key); r != nil {
		return r.input
	}
	return nil
}

// handleInput handles an "input" or "input-end" message. A message for a finished request is ignored.
func (s *session) handleInput(kind link.Kind, head wire.Envelope, data []byte) {
	key := requestKey{u: head.U}
	if err := checkRequestID(head.U); err != nil {
		s.reject(kind, key, err)
		return
	}
	input := s.inputOf(key)
	if input == nil {
		return
	}
	if head.Role == wire.RoleInput {
		input.AddMessage(s.link, data)
		return
	}
	end, err := wire.DecodeInputEnd(data)
	if err != nil {
		input.Fail(rpcerr.From(err))
		return
	}
	input.End(end.Items)
}

// failInput fails the input stream that a discarded JSON message belongs to. It reports whether h is an input
// message with a request ID. If so, the caller must not also reject the message, because the request sends its own
// response.
func (s *session) failInput(h wire.Envelope, e *rpcerr.Error) bool {
	isInputMessage := h.Role == wire.RoleInput || h.Role == wire.RoleInputEnd
	if !isInputMessage || h.U == "" {
		return false
	}
	if input := s.inputOf(requestKey{u: h.U}); input != nil {
		input.Fail(e)
	}
	return true
}

// isInput reports whether a frame is part of an input stream, which must fail if the frame is discarded.
func isInput(h wire.FrameHeader) bool { return h.Kind == wire.KindInput || h.Kind == wire.KindEnd }
