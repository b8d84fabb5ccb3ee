package protocoltest_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// serveWithLameDuck runs a node whose lame-duck period begins with stop, and lasts until the test ends. By default
// the node behaves as in the period's last second.
func serveWithLameDuck(t *testing.T, cfg mpreg.Config) (s *mpreg.Server, stop func()) {
	cfg.LameDuck, cfg.MaxMessageBytes = cmp.Or(cfg.LameDuck, time.Second), 1<<20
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

// registerWith registers a worker of f that asks for the drain notice, and has the further fields of a HELLO.
func registerWith(t *testing.T, s *mpreg.Server, fields string) testkit.Worker {
	w := testkit.DialWorker(t, s.URL(), websocket.Dialer{})
	w.Exchange(`{"what":"HELLO","drain_notice":true,`+fields+`"offers":[{"fun":"f"}]}`,
		`{"role":"server-response","u":"h","r":"ADDED","error":null,"message_bytes":1048576}`)
	return w
}

// nextCondition fails unless the next message for w is a stop notice.
func nextCondition(t *testing.T, w testkit.Worker) string {
	t.Helper()
	var notice struct{ Role, Condition string }
	if text := w.Next(); json.Unmarshal([]byte(text), &notice) != nil || notice.Role != "stopping" {
		t.Fatalf("got %s, want a stop notice", text)
	}
	return notice.Condition
}

// handshake returns the status with which s responds to a worker that presents a condition.
func handshake(t *testing.T, s *mpreg.Server, condition string) int {
	t.Helper()
	dialer := websocket.Dialer{Subprotocols: []string{"mpreg", "mpreg.move.1.." + condition}}
	ws, response, err := dialer.DialContext(t.Context(), s.URL(), nil)
	if response == nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if err == nil {
		_ = ws.Close()
	}
	return response.StatusCode
}

func TestStoppingNodeAsksWorkerToMove(t *testing.T) {
	s, stop := serveWithLameDuck(t, mpreg.Config{})
	alsoStopping, stopOther := serveWithLameDuck(t, mpreg.Config{Peers: []string{s.URL()}})
	busy := nodetest.Serve(t, mpreg.Config{Peers: []string{s.URL()}, MaxInFlight: 1})
	nodetest.Acquainted(t, s, alsoStopping, busy)
	testkit.Eventually(t, "the node has joined", func() bool { return busy.Status().Ready })
	fill(t, busy)
	w := registerWith(t, s, `"stop_notice":true,`)
	stop()
	stopOther()
	condition := nextCondition(t, w)
	for what, row := range map[string]struct {
		node *mpreg.Server
		want int
	}{
		"the same node":      {s, http.StatusConflict},
		"a stopping node":    {alsoStopping, http.StatusConflict},
		"an unrelated node":  {nodetest.Serve(t, mpreg.Config{}), http.StatusConflict},
		"a node that's busy": {busy, http.StatusSwitchingProtocols},
	} {
		if got := handshake(t, row.node, condition); got != row.want {
			t.Errorf("%s: got status %d, want %d", what, got, row.want)
		}
	}
	nextCondition(t, w)
	nextCondition(t, registerWith(t, s, `"stop_notice":true,`)) // a worker that starts now is accepted
}

// fill makes a node with a MaxInFlight of 1 reject a call.
func fill(t *testing.T, s *mpreg.Server) {
	client := nodetest.Connect(t, s.URL())
	s.MustRegister("overflow", func() bool {
		_, err := client.Call(t.Context(), "overflow")
		return errors.Is(err, mpreg.ResourceExhausted)
	})
	if rejected, err := mpreg.Call[bool](t.Context(), client, "overflow"); !rejected {
		t.Fatalf("the node has rejected no call: %v", err)
	}
}

func TestWorkerIsNotAskedToMove(t *testing.T) {
	for name, row := range map[string]struct {
		others int
		fields string
		period time.Duration
	}{
		"no other node":       {0, `"stop_notice":true,`, time.Second},
		"no notice":           {1, "", time.Second},
		"early in the period": {1, `"stop_notice":true,`, time.Hour},
	} {
		t.Run(name, func(t *testing.T) {
			s, stop := serveWithLameDuck(t, mpreg.Config{LameDuck: row.period})
			for range row.others {
				nodetest.Acquainted(t, s, nodetest.Serve(t, mpreg.Config{Peers: []string{s.URL()}}))
			}
			w := registerWith(t, s, row.fields)
			stop()
			testkit.Delay(100 * time.Millisecond) // for a notice to arrive
			result := testkit.Later(func() (int, error) { return mpreg.Call[int](t.Context(), s.Client(), "f") })
			w.Respond(w.NextCall(), "7")
			if got := testkit.Within(t, "the call", result); got.Value != 7 {
				t.Errorf("got %v, want 7", got)
			}
		})
	}
}
