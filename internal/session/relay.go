package session

import (
	"context"

	"github.com/mpreg/mpreg/internal/engine"
	"github.com/mpreg/mpreg/internal/link"
)

// Relay states. A relay has two halves that may finish in either order: sending the call and
// handling its response.
const (
	notRelayed    = iota
	relayActive   // neither half has finished
	relayHalfDone // one half has finished
)

// tryRelay relays a simple call from the read loop, without blocking. It returns false if the call
// must take the regular path.
func (s *session) tryRelay(r *pendingRequest) bool {
	if s.peer == nil || r.Err() != nil {
		return false
	}
	if r.relay == nil {
		r.relay = new(engine.Relay)
	}
	origin := s.origin(r.decoded, r.principal)
	if !s.manager.engine.PrepareRelay(r.relay, &origin, r.decoded) {
		return false
	}
	r.hops = int(origin.Hops)
	if d := r.decoded.Timeout(); d > 0 {
		r.setTimeout(d)
	}
	r.relayState.Store(relayActive) // first, because the response or a link error can arrive at once
	if !r.relay.Send(r, s.link) {
		r.relayState.Store(notRelayed)
		return false
	}
	r.setInterrupter(r) // only now, so that a CANCEL follows its CALL
	r.finishRelayHalf()
	return true
}

// HandleResponse implements [rpc.Relay].
func (r *pendingRequest) HandleResponse(frame []byte, large *link.Large, err error) {
	relay, s := r.relay, r.session
	if !relay.Receive(&r.requestContext, frame, large, err, s.responseLimit()) {
		r.finishRelayHalf()
		return
	}
	r.claimResponse()
	if relay.Reply(s.peer, r.key.id, frame, r.releaseSlot) != nil {
		late := s.peer.NewFrame()
		_ = late.RelayResponse(r.key.id, frame) // the header was already validated
		go func() {                             // blocks until the caller reads more
			defer r.finishRelayHalf()
			if err := s.peer.Write(context.Background(), late, r.releaseSlot); err != nil {
				s.log.Debug("response not sent", "request", r.key.String(), "err", err)
			}
		}()
		return
	}
	r.finishRelayHalf()
}

// cancelRelay fails a relayed call whose context is done, unless its response arrived first.
func (r *pendingRequest) cancelRelay() {
	if e := r.relay.Cancel(&r.requestContext); e != nil {
		r.fail(e, nil)
		go r.finishRelayHalf() // it waits for this function to return
	}
}

// finishRelayHalf marks one half as finished. The second call finishes the request, or resumes it
// on the regular path if no response was sent.
func (r *pendingRequest) finishRelayHalf() {
	if r.relayState.CompareAndSwap(relayActive, relayHalfDone) {
		return
	}
	if r.responded.Load() {
		r.session.finish(r)
		return
	}
	r.clearInterrupter()
	r.session.manager.admission.Go(r)
}
