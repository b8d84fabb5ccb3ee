package rpc_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestHandshakeRejectsUnknownVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := dial(t)
		hello := rpc.NewHello(nil, 0)
		hello.Versions = []int{99}
		must(t, client.peer.SendHello(t.Context(), hello))
		testkit.WantError(t, "handshake", client.peer.AwaitHandshake(t.Context()), rpcerr.InvalidRequest, rpcerr.ExecutedNo)
		testkit.WantError(t, "handshake", server.peer.AwaitHandshake(t.Context()), rpcerr.InvalidRequest, rpcerr.ExecutedNo)
	})
}

func TestHandshakeTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := dial(t)
		defer server.peer.ExpectHello(time.Second).Stop()
		err := client.peer.AwaitHandshake(t.Context())
		if closed, ok := errors.AsType[*link.CloseError](err); !ok || closed.Code != link.StatusPolicy {
			t.Errorf("handshake error = %v, want a policy violation", err)
		}
	})
}

func TestRequestBeforeHelloIsRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := dial(t)
		must(t, server.peer.SendHello(t.Context(), rpc.NewHello(nil, 0)))
		must(t, client.peer.AwaitHandshake(t.Context()))
		response, err := client.peer.Do(t.Context(), request(), nil)
		must(t, err)
		testkit.WantError(t, "call", response.Error, rpcerr.InvalidRequest, rpcerr.ExecutedNo)
		if len(server.requests) != 0 {
			t.Error("the request reached the owner")
		}
	})
}

// TestMalformedFramesKeepLinkOpen also checks that each end logs only the first.
func TestMalformedFramesKeepLinkOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := connect(t)
		for range 3 {
			must(t, client.peer.Link.TrySend(link.Binary, []byte{0}))
			synctest.Wait()
		}
		server.wantEvents("warning")
		client.wantEvents("warning")
		call := client.start(t.Context(), request(), nil)
		server.respond(<-server.requests, result(digits('1', 1)))
		wantResult(t, <-call, digits('1', 1))
	})
}

func TestRetiredPeerFinishesPendingCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := connect(t)
		call := client.start(t.Context(), request(), nil)
		id := <-server.requests
		if first, second := client.peer.Retire(), client.peer.Retire(); !first || second {
			t.Errorf("Retire = %t, then %t; want true, then false", first, second)
		}
		client.peer.Seal()
		_, err := client.peer.Do(t.Context(), request(), nil)
		testkit.WantError(t, "call", err, rpcerr.Unavailable, rpcerr.ExecutedNo)
		client.wantEvents()
		server.respond(id, result(digits('1', 1)))
		wantResult(t, <-call, digits('1', 1))
		client.wantEvents("idle")
	})
}

func TestResumedActivityIsReportedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := connect(t)
		server.peer.MarkSilent()
		client.peer.TrySend(func(f *wire.Frame) { f.Cancel(1) })
		client.peer.TrySend(func(f *wire.Frame) { f.Cancel(2) })
		server.wantEvents("resumed", canceled(1), canceled(2))
	})
}
