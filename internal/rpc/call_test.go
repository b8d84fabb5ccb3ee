package rpc_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestResponsesMatchCallsInAnyOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := connect(t)
		values := []codec.Value{digits('1', 10), digits('2', 2*link.LargeMessage), digits('3', 10)}
		var calls []<-chan outcome
		var ids []uint64
		for range values {
			calls = append(calls, client.start(t.Context(), request(), nil))
			ids = append(ids, <-server.requests)
		}
		for i, id := range slices.Backward(ids) {
			server.respond(id, result(values[i]))
		}
		for i, call := range calls {
			wantResult(t, <-call, values[i])
		}
	})
}

// TestCanceledCall checks that the peer is notified, and that a late response has its lease
// released instead of reaching the next call in the same slot.
func TestCanceledCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := connect(t)
		ctx, cancel := context.WithCancel(t.Context())
		call := client.start(ctx, request(), nil)
		id := <-server.requests
		cancel()
		testkit.WantError(t, "call", (<-call).err, rpcerr.Canceled, rpcerr.ExecutedMaybe)
		server.wantEvents(canceled(id))

		next := client.start(t.Context(), request(), nil)
		nextID := <-server.requests
		lease := &wire.Lease{Node: "node", Token: wire.Token{7}, Size: 1}
		server.respond(id, result(lease.Value()))
		server.wantEvents("release 7")
		server.respond(nextID, result(digits('1', 1)))
		wantResult(t, <-next, digits('1', 1))
	})
}

func TestExpiredCallSendsNoCancel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := connect(t)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := client.peer.Do(ctx, request(), nil)
		testkit.WantError(t, "call", err, rpcerr.DeadlineExceeded, rpcerr.ExecutedMaybe)
		server.wantEvents()
		if n := client.peer.Pending(); n != 0 {
			t.Errorf("%d calls are pending", n)
		}
	})
}

func TestMessageLimitFailsOnlyTheCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := connect(t)
		oversized := digits('1', maxMessage+1)
		_, err := client.peer.Do(t.Context(), request(oversized), nil)
		testkit.WantError(t, "call", err, rpcerr.ResourceExhausted, rpcerr.ExecutedNo)
		call := client.start(t.Context(), request(), nil)
		server.respond(<-server.requests, result(oversized))
		testkit.WantError(t, "call", (<-call).err, rpcerr.ResourceExhausted, rpcerr.ExecutedYes)
		synctest.Wait()
		must(t, client.peer.Link.Err())
	})
}

func TestFailEndsPendingAndLaterCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := connect(t)
		call := client.start(t.Context(), request(), nil)
		<-server.requests
		client.peer.Fail(rpcerr.New(rpcerr.Internal, rpcerr.ExecutedMaybe, "link lost"))
		testkit.WantError(t, "call", (<-call).err, rpcerr.Internal, rpcerr.ExecutedMaybe)
		_, err := client.peer.Do(t.Context(), request(), nil)
		testkit.WantError(t, "call", err, rpcerr.Unavailable, rpcerr.ExecutedNo)
	})
}

func TestFailGivesEachCallItsOwnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := connect(t)
		first := client.start(t.Context(), request(), nil)
		second := client.start(t.Context(), request(), nil)
		<-server.requests
		<-server.requests
		client.peer.Fail(rpcerr.New(rpcerr.Internal, rpcerr.ExecutedMaybe, "link lost").WithDetail("k", "v"))
		changed := rpcerr.From((<-first).err)
		changed.Message = "changed"
		clear(changed.Details)
		if e := rpcerr.From((<-second).err); e.Message != "link lost" || e.Details["k"] != "v" {
			t.Errorf("got %v with %v", e, e.Details)
		}
	})
}

func TestMalformedResponseIsNotAnInvalidRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, _ := connect(t)
		truncated := wire.AppendFrameHeader(nil, wire.FrameHeader{Kind: wire.KindResult, ID: 1})
		_, err := client.peer.DecodeResponse(new(wire.ResponseBuffer), truncated)
		testkit.WantError(t, "call", err, rpcerr.Internal, rpcerr.ExecutedMaybe)
		if errors.Is(err, rpcerr.InvalidRequest) {
			t.Errorf("%v matches the decoder's code", err)
		}
	})
}

func TestRetainedValueSurvivesExchangeReuse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := connect(t)
		digit := byte('0')
		server.onRequest = func(id uint64) {
			digit++
			server.respond(id, result(digits(digit, 3)))
		}
		x := rpc.NewExchange()
		response, err := client.peer.DoWith(t.Context(), x, request())
		must(t, err)
		retained := response.Results[0].Value
		x.Reset()
		response, err = client.peer.DoWith(t.Context(), x, request())
		wantResult(t, outcome{response, err}, digits('2', 3))
		if got := string(retained.Bytes()); got != "111" {
			t.Errorf("retained value = %s, want 111", got)
		}
	})
}

// Both ends of a link number their own calls, so a large request may have the ID of a pending call.
func TestOnlyItsResultReportsTheProgressOfACall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, server := connect(t)
		var remaining atomic.Int64
		x := rpc.NewExchange()
		x.ReportRemaining(&remaining)
		done := make(chan outcome, 1)
		go func() {
			response, err := client.peer.DoWith(t.Context(), x, request())
			done <- outcome{response, err}
		}()
		id := <-server.requests
		for _, chunk := range []struct {
			header wire.FrameHeader
			want   int64
		}{
			{wire.FrameHeader{Kind: wire.KindRequest, ID: id}, 0},
			{wire.FrameHeader{Kind: wire.KindResult, ID: id + 1}, 0},
			{wire.FrameHeader{Kind: wire.KindResult, ID: id}, 1000},
		} {
			client.peer.Partial(wire.AppendFrameHeader(nil, chunk.header), 1000)
			if got := remaining.Load(); got != chunk.want {
				t.Errorf("after a chunk of %+v, %d bytes remain, want %d", chunk.header, got, chunk.want)
			}
		}
		large := digits('1', 2*link.LargeMessage)
		server.respond(id, result(large))
		wantResult(t, <-done, large)
		if got := remaining.Load(); got != 0 {
			t.Errorf("after the result, %d bytes remain", got)
		}
	})
}
