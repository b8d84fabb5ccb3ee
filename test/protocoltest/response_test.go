package protocoltest_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/internal/wire"
)

// TestLateResponse: the answer of a call whose time is over does not reach the
// call that has its slot now.
func TestLateResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, dialed := clientOfFakeNodes(t, "node")
		first := testkit.Later(func() (string, error) {
			return mpreg.Call[string](context.Background(), c.With(mpreg.Timeout(time.Second)), "f")
		})
		p := welcome(t, dialed["node"], "A")
		late, r := p.request(wire.KindCall)
		if got := r.Timeout(); got != time.Second {
			t.Errorf("the call has %v", got)
		}
		if got := <-first; !errors.Is(got.Err, mpreg.DeadlineExceeded) {
			t.Fatalf("got %+v, want deadline_exceeded", got)
		}
		for _, fn := range []string{"g", "h"} {
			second := testkit.Later(func() (string, error) { return mpreg.Call[string](context.Background(), c, fn) })
			id, r := p.request(wire.KindCall)
			if r.Commands[0].Function != fn || id == late || uint32(id) != uint32(late) { // the slot
				t.Fatalf("call %q has the id %#x, after %#x", r.Commands[0].Function, id, late)
			}
			p.send(resultFrame(t, late, "late"), errorFrame(t, late, mpreg.Failed, "late"), resultFrame(t, late+1, "invented"))
			p.send(resultFrame(t, id, fn), resultFrame(t, id, "twice"))
			if got := <-second; got.Err != nil || got.Value != fn {
				t.Fatalf("got %+v, want %v", got, fn)
			}
			late = id
		}
	})
}

// TestLateResponseOfMember is TestLateResponse between nodes.
func TestLateResponseOfMember(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	p := memberOf(t, s, nodeHello("A", 1), "far")
	ctx, cancel := context.WithCancel(t.Context())
	first := testkit.Later(func() (string, error) { return mpreg.Call[string](ctx, s.Client(), "far") })
	late, _ := p.request(wire.KindCall)
	cancel()
	if got := testkit.Within(t, "the call ends", first); !errors.Is(got.Err, mpreg.Canceled) {
		t.Fatalf("got %+v, want canceled", got)
	}
	if id, _ := p.receive(wire.KindCancel); id != late {
		t.Errorf("cancel of %d", id)
	}
	second := testkit.Later(func() (string, error) { return mpreg.Call[string](t.Context(), s.Client(), "far") })
	id, _ := p.request(wire.KindCall)
	p.send(resultFrame(t, late, "late"), resultFrame(t, id, "in time"))
	if got := testkit.Within(t, "the answer", second); got.Err != nil || got.Value != "in time" {
		t.Errorf("got %+v, want %q", got, "in time")
	}
	respondToCall(t, s, p, "far")
}

// TestBadResponses: an answer that makes no sense is an error of the call that it
// answers, and of no other call.
func TestBadResponses(t *testing.T) {
	var log testkit.Journal
	c, p := clientOf(t, nodeHello("A", 1), mpreg.WithLogger(log.Logger()))
	two := written(t, func(f *wire.Frame) error {
		return f.Response(1, &wire.Response{Results: []wire.Result{{Name: "a"}, {Name: "b"}}}, 0)
	})
	for _, row := range []struct {
		name   string
		answer func(id uint64) []byte
		code   mpreg.Code
	}{
		{"no body", func(id uint64) []byte { return frame(wire.KindResult, 0, id) }, mpreg.Internal},
		{"a count that lies", func(id uint64) []byte { return frame(wire.KindResult, 0, id, append([]byte{0}, uv(1<<31)...)...) }, mpreg.Internal},
		{"an unknown even tag", func(id uint64) []byte { return frame(wire.KindResult, 0, id, 1, 100, 0, 1, 0, 0) }, mpreg.Internal},
		{"an error that is cut off", func(id uint64) []byte { return frame(wire.KindError, 0, id, 1, 200) }, mpreg.Internal},
		{"an error of code 0", func(id uint64) []byte { return frame(wire.KindError, 0, id, 0, 0, 0) }, mpreg.Internal},
		{"details that are no map", func(id uint64) []byte { return frame(wire.KindError, 0, id, 1, 0, 2, 1, 0x80) }, mpreg.Internal},
		{"two results for one call", func(id uint64) []byte {
			return append(wire.AppendFrameHeader(nil, wire.FrameHeader{Kind: wire.KindResult, ID: id}), two[3:]...)
		}, mpreg.Internal},
		{"no result", func(id uint64) []byte { return frame(wire.KindResult, 0, id, 0, 0) }, mpreg.Internal},
		{"a result that does not fit", func(id uint64) []byte { return resultFrame(t, id, "seven") }, mpreg.InvalidArgument},
		{"a result that is no JSON", func(id uint64) []byte { return frame(wire.KindResult, 0, id, 0, 1, 0, 1, 2, '{', '{') }, mpreg.InvalidArgument},
	} {
		t.Run(row.name, func(t *testing.T) {
			bad := testkit.Later(func() (int, error) { return mpreg.Call[int](context.Background(), c, "bad") })
			badID, _ := p.request(wire.KindCall)
			good := testkit.Later(func() (int, error) { return mpreg.Call[int](context.Background(), c, "good") })
			goodID, _ := p.request(wire.KindCall)
			p.send(row.answer(badID), resultFrame(t, goodID, 7))
			if got := testkit.Within(t, "the bad answer", bad); !errors.Is(got.Err, row.code) {
				t.Errorf("want %v, got %+v", row.code, got)
			}
			if got := testkit.Within(t, "the good answer", good); got.Err != nil || got.Value != 7 {
				t.Errorf("the other call: %+v", got)
			}
			log.Brief(t, 1)
		})
	}
}

// TestBadFramesForClient: bad frames do a client as little harm as a node.
func TestBadFramesForClient(t *testing.T) {
	var log testkit.Journal
	c, p := clientOf(t, nodeHello("A", 1), mpreg.WithLogger(log.Logger()))
	for _, row := range badMessages(t) {
		for range 2 {
			testkit.Must(t, p.ws.WriteMessage(websocket.BinaryMessage, row.message))
			p.rejected(row.id, row.code)
		}
	}
	for range 2 {
		p.send(frame(200, 0, 3))
		p.rejected(3, mpreg.InvalidRequest, "kind 200")
		p.send(frame(200, wire.FlagIgnorable, 4), callFrame(t, 5, "echo", 1))
		p.rejected(5, mpreg.NotFound, "client")
		testkit.Must(t, p.ws.WriteMessage(websocket.TextMessage, []byte(`{"role":"rpc-response","u":"1"}`)))
		p.rejected(0, mpreg.InvalidRequest)
		p.send(frame(wire.KindCancel, 0, 5), frame(wire.KindGossip, 0, 0), errorFrame(t, 0, mpreg.Failed, "I don't like you"))
	}
	call := testkit.Later(func() (int, error) { return mpreg.Call[int](context.Background(), c, "f") })
	id, _ := p.request(wire.KindCall)
	p.send(resultFrame(t, id, 7))
	if got := testkit.Within(t, "the answer", call); got.Err != nil || got.Value != 7 {
		t.Errorf("got %+v, want 7", got)
	}
	log.Brief(t, 2) // one line for the frames, and one for the complaint
}
