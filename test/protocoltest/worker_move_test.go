package protocoltest_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

const drainNotice = `{"role":"draining"}`

// serveWithLameDuck runs a node whose lame-duck period begins with stop, and lasts until the test ends.
func serveWithLameDuck(t *testing.T, cfg mpreg.Config) (s *mpreg.Server, stop func()) {
	cfg.LameDuck, cfg.MaxMessageBytes = time.Hour, 1<<20
	s = nodetest.NewServer(t, cfg)
	ctx, cancel := context.WithCancel(nodestate.WithLameDuckEnd(t.Context(), t.Context().Done()))
	served := testkit.Later(func() (bool, error) { return true, s.Serve(ctx) })
	t.Cleanup(func() { testkit.Must(t, testkit.Within(t, "the drain", served).Err) })
	testkit.Eventually(t, "the node is ready", func() bool { return s.Status().Ready })
	return s, func() {
		cancel()
		testkit.Eventually(t, "the lame-duck period", func() bool { return s.Status().State == "draining" })
	}
}

// registerMovable registers a worker that asks for the drain notice.
func registerMovable(t *testing.T, s *mpreg.Server, offer string) testkit.Worker {
	w := testkit.DialWorker(t, s.URL(), websocket.Dialer{})
	w.Exchange(`{"what":"HELLO","drain_notice":true,"offers":[`+offer+`]}`,
		`{"role":"server-response","u":"h","r":"ADDED","error":null,"message_bytes":1048576}`)
	return w
}

// wantServes fails unless the next message for w is a call of f.
func wantServes(t *testing.T, s *mpreg.Server, w testkit.Worker, key int) {
	t.Helper()
	result := testkit.Later(func() (int, error) {
		return mpreg.Call[int](t.Context(), s.Client().With(mpreg.Key(fmt.Sprint(key))), "f")
	})
	w.Respond(w.NextCall(), "7")
	if got := testkit.Within(t, "the call", result); got.Value != 7 {
		t.Fatalf("got %v, want 7", got)
	}
}

func TestWorkerThatComesBackKeepsServing(t *testing.T) {
	s, stop := serveWithLameDuck(t, mpreg.Config{})
	nodetest.Acquainted(t, s, nodetest.Serve(t, mpreg.Config{Peers: []string{s.URL()}}))
	const offer = `{"fun":"f","sharded":true}`
	first := registerMovable(t, s, offer)
	stop()
	if got := first.Next(); got != drainNotice {
		t.Fatalf("got %s, want %s", got, drainNotice)
	}
	second := registerMovable(t, s, offer)
	if got := second.Next(); got != drainNotice {
		t.Fatalf("on the second connection: got %s, want %s", got, drainNotice)
	}
	for key := range 20 { // none moves
		wantServes(t, s, first, key)
	}
	first.Exchange(`{"what":"GOODBYE"}`, `{"role":"server-response","u":"h","r":"GONE","error":null}`)
	wantServes(t, s, second, 0)
}

func TestWorkerIsNotSentAway(t *testing.T) {
	for name, row := range map[string]struct{ others, maxLinks int }{"no other node": {0, 0}, "few free links": {1, 3}} {
		t.Run(name, func(t *testing.T) {
			s, stop := serveWithLameDuck(t, mpreg.Config{MaxLinks: row.maxLinks})
			for range row.others {
				nodetest.Acquainted(t, s, nodetest.Serve(t, mpreg.Config{Peers: []string{s.URL()}}))
			}
			w := registerMovable(t, s, `{"fun":"f"}`)
			stop()
			testkit.Delay(200 * time.Millisecond) // for a notice to arrive
			wantServes(t, s, w, 0)
		})
	}
}
