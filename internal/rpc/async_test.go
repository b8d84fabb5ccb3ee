package rpc_test

import (
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// handlerFunc is a ResponseHandler for unchunked responses.
type handlerFunc func(frame []byte, err error)

func (f handlerFunc) HandleResponse(frame []byte, _ *link.Large, err error) { f(frame, err) }

func TestStartedRequestIsFlushedByAnotherReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, front := connect(t)
		back, server := connect(t)
		front.onRequest = func(clientID uint64) {
			_, err := back.peer.Start(t.Context(), new(rpc.Pending), request(), new(wire.Frame), handlerFunc(func(frame []byte, err error) {
				must(t, err)
				response, err := back.peer.DecodeResponse(new(wire.ResponseBuffer), frame)
				must(t, err)
				f := front.peer.NewFrame()
				must(t, f.Response(clientID, response, 0))
				must(t, front.peer.WriteWith(t.Context(), f, &link.SendOptions{Reader: back.peer.Link}, nil))
			}))
			must(t, err)
			back.peer.Link.FlushFrom(front.peer.Link)
		}
		// An earlier call makes the IDs on the two links differ.
		for _, caller := range []*endpoint{back, client} {
			call := caller.start(t.Context(), request(), nil)
			server.respond(<-server.requests, result(digits('1', 3)))
			wantResult(t, <-call, digits('1', 3))
		}
	})
}

func TestCanceledRequestIsHandledOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := connect(t)
		synctest.Wait() // for the write of HELLO, behind which the request could be withdrawn
		var errs []error
		id, err := client.peer.Start(t.Context(), new(rpc.Pending), request(), new(wire.Frame), handlerFunc(func(_ []byte, err error) { errs = append(errs, err) }))
		must(t, err)
		failure := rpcerr.New(rpcerr.Canceled, rpcerr.ExecutedMaybe, "canceled")
		client.peer.Cancel(id, failure, true)
		client.peer.Cancel(id, failure, true)
		server.respond(<-server.requests, result(digits('1', 1)))
		server.wantEvents(canceled(id))
		if len(errs) != 1 || errs[0] != error(failure) {
			t.Errorf("the handler got %v, want only %v", errs, failure)
		}
	})
}
