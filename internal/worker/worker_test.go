package worker

import (
	"slices"
	"testing"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/flow"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

func newTestWorker() *Worker {
	return New(&nodestate.State{Config: config.Config{MaxInFlightPerLink: 8}}, nil, nil, link.Binary, nil)
}

func TestDeliverOnce(t *testing.T) {
	w := newTestWorker()
	replies := make(chan callReply, 1)
	u, _ := w.addCall(pendingCall{reply: replies, ctx: t.Context(), state: &callState{ExternalCall: new(registry.ExternalCall)}})
	if parent := w.BeginNested(u); parent.Context != t.Context() {
		t.Error("BeginNested did not return the context of the pending call")
	}
	message := []byte("result")
	if !w.Deliver(u, link.Binary, message) {
		t.Fatal("the response was not delivered")
	}
	clear(message) // the read loop reuses its buffer
	if got := string((<-replies).message); got != "result" {
		t.Errorf("got %q, want result", got)
	}
	if w.BeginNested(u) != nil || w.Deliver(u, link.Binary, message) {
		t.Error("the call is still pending after its response")
	}
}

func TestDeliverBeyondWindow(t *testing.T) {
	w := newTestWorker()
	replies := flow.NewQueue[callReply](flow.Config{Initial: flow.Amount{Items: 2}, Fixed: true})
	replies.Open(flow.Estimate{})
	u, _ := w.addCall(pendingCall{stream: replies})
	for range 10 {
		w.Deliver(u, link.Binary, []byte("item")) // must not block
	}
	var last []bool
	for {
		reply, ok, _ := replies.Next()
		if !ok {
			break
		}
		last = append(last, reply.last)
	}
	// Two items and a final response fit.
	if want := []bool{false, false, true}; !slices.Equal(last, want) {
		t.Errorf("last replies: %v, want %v", last, want)
	}
}

func TestDisconnectFailsCalls(t *testing.T) {
	w, pool := newTestWorker(), newPool(new(registry.Registry), maxOfferBytes)
	if err := pool.Register(w, &wire.WorkerNotice{Offers: []wire.WorkerOffer{{Function: "f"}}}); err != nil {
		t.Fatal(err)
	}
	send := func(size int) <-chan callReply {
		replies := make(chan callReply, 1)
		u, _ := w.addCall(pendingCall{reply: replies})
		w.setCallSize(u, size)
		return replies
	}
	small, large := send(10), send(1000)
	if n := pool.Disconnect(w, &link.CloseError{Code: link.StatusTooBig, Remote: true}); n != 2 || pool.Count() != 0 {
		t.Fatalf("%d failed calls and %d workers, want 2 and 0", n, pool.Count())
	}
	_, late := w.addCall(pendingCall{})
	for name, tt := range map[string]struct {
		err      *rpcerr.Error
		code     rpcerr.Code
		executed rpcerr.Executed
	}{
		"small": {(<-small).err, rpcerr.Unavailable, rpcerr.ExecutedMaybe},
		"large": {(<-large).err, rpcerr.ResourceExhausted, rpcerr.ExecutedMaybe},
		"late":  {late, rpcerr.Unavailable, rpcerr.ExecutedNo},
	} {
		if tt.err == nil || tt.err.Code != tt.code || tt.err.Executed != tt.executed {
			t.Errorf("%s call: got %v, want %v, executed %v", name, tt.err, tt.code, tt.executed)
		}
	}
}
