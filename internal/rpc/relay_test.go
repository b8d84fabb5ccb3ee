package rpc_test

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpc"
)

// relayFunc is a Relay for unchunked responses.
type relayFunc func(frame []byte, err error)

func (f relayFunc) HandleResponse(frame []byte, _ *link.Large, err error) { f(frame, err) }

func TestRelayForwardsRequestAndResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, front := connect(t)
		back, server := connect(t)
		var state rpc.RelayState
		front.onRequest = func(clientID uint64) {
			id, err := back.peer.ExpectResponse(&state, relayFunc(func(frame []byte, err error) {
				if err := errors.Join(err, front.peer.ForwardResponse(&state, clientID, frame, back.peer.Link, nil)); err != nil {
					t.Error(err)
				}
			}))
			if err := errors.Join(err, back.peer.Forward(&state, id, request(), front.peer.Link)); err != nil {
				t.Error(err)
			}
		}
		// An earlier call makes the IDs on the two links differ.
		for _, caller := range []*endpoint{back, client} {
			call := caller.start(t.Context(), request(), nil)
			server.respond(<-server.requests, result(digits('1', 3)))
			wantResult(t, <-call, digits('1', 3))
		}
	})
}

func TestAbandonedRelayGetsNoResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := connect(t)
		id, err := client.peer.ExpectResponse(new(rpc.RelayState), relayFunc(func([]byte, error) { t.Error("the relay was called") }))
		must(t, err)
		if first, second := client.peer.Abandon(id, true), client.peer.Abandon(id, true); !first || second {
			t.Errorf("abandoning returned %t, then %t; want true, then false", first, second)
		}
		server.respond(id, result(digits('1', 1)))
		server.wantEvents(canceled(id))
	})
}
