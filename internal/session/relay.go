package session

import (
	"context"

	"github.com/mpreg/mpreg/internal/engine"
	"github.com/mpreg/mpreg/internal/link"
)

// The states of a request that is passed on. Its reader and the answer each end their part.
const (
	notPassed  = iota
	passing    // both parts go on
	halfPassed // one part has ended
)

// passOn passes a call on if it asks for nothing but a result. It reports false if it has done nothing. The
// reader of the link calls it, so it does not wait.
func (s *session) passOn(r *pendingRequest) bool {
	if s.Peer == nil || r.Err() != nil {
		return false
	}
	if r.passage == nil {
		r.passage = new(engine.Relay)
	}
	from := s.from(r.read, r.by)
	if !s.manager.engine.PrepareRelay(r.passage, &from, r.read) {
		return false
	}
	r.hops = int(from.Hops)
	if d := r.read.Timeout(); d > 0 {
		r.ExpireIn(d)
	}
	r.passed.Store(passing) // first, because the response or a link error can arrive at once
	if !r.passage.Send(r, s.link) {
		r.passed.Store(notPassed)
		return false
	}
	r.Attend(r) // only now, so that a CANCEL follows its CALL
	r.endPart()
	return true
}

// endPart ends the part of the reader, or that of the answer. The one that ends last ends the request, or has
// it go the way of all calls.
func (r *pendingRequest) endPart() {
	if r.passed.CompareAndSwap(passing, halfPassed) {
		return
	}
	if r.answered.Load() {
		r.session.finish(r)
		return
	}
	r.Unattend()
	r.session.manager.gate.Go(r)
}

// HandleResponse implements [rpc.Relay].
func (r *pendingRequest) HandleResponse(frame []byte, large *link.Large, err error) {
	p, s := r.passage, r.session
	if !p.Receive(&r.RequestContext, frame, large, err, s.answerLimit()) {
		r.endPart()
		return
	}
	r.settle()
	if p.Reply(s.Peer, r.key.id, frame, r.leave) != nil {
		late := s.Peer.NewFrame()
		_ = late.RelayResponse(r.key.id, frame) // its head was read before
		go func() {                             // waits until the caller has read more
			defer r.endPart()
			if err := s.Peer.Write(context.Background(), late, r.leave); err != nil {
				s.log.Debug("answer not sent", "request", r.key.String(), "err", err)
			}
		}()
		return
	}
	r.endPart()
}

// giveUp answers a call that was passed on and whose context has ended.
func (r *pendingRequest) giveUp() {
	if e := r.passage.Cancel(&r.RequestContext); e != nil {
		r.fail(e, nil)
		go r.endPart() // it waits for this function to return
	}
}
