package mpreg_test

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestStatus: a program gets the same from its node as a caller of mpreg.status.
func TestStatus(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{Name: "a", ClusterID: "c"})
	s.MustRegister("f", func() {}, "gpu")
	asked, err := mpreg.Call[mpreg.Status](t.Context(), s.Client(), "mpreg.status")
	testkit.Must(t, err)
	got := s.Status()
	for _, status := range []*mpreg.Status{&got, &asked} {
		if !testkit.Measured(status.UptimeSeconds) || status.Goroutines < 1 || time.Since(status.Started) < 0 || status.Started.IsZero() ||
			!testkit.Measured(status.CPUSeconds) || status.CPUs < 1 || status.MemoryBytes < 1<<20 {
			t.Errorf("got %+v", status)
		}
		status.UptimeSeconds, status.Goroutines, status.Started = 0, 0, time.Time{}
		status.CPUSeconds, status.CPUs, status.MemoryBytes = 0, 0, 0
	}
	if got.InFlight != 0 || asked.InFlight != 1 {
		t.Errorf("in flight: %d, and %d while it is asked for", got.InFlight, asked.InFlight)
	}
	want := mpreg.Status{
		Node: "a", NodeID: s.ID(), Cluster: "c", URL: s.URL(), State: "running", Ready: true, Functions: 1, RetryBudget: 100,
		Version: "(devel)", MpregVersion: "(devel)", Members: mpreg.MemberCounts{Alive: 1},
	}
	asked.InFlight = 0
	for _, status := range []mpreg.Status{got, asked} {
		if diff := cmp.Diff(want, status); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	}
}

// TestStatusNextAttempt checks that mpreg.status says when a peer that is down is tried again,
// and nothing of that for a peer that is known.
func TestStatusNextAttempt(t *testing.T) {
	up := nodetest.Serve(t, mpreg.Config{})
	s := nodetest.Serve(t, mpreg.Config{Peers: []string{testkit.Nowhere, up.URL()}})
	testkit.Eventually(t, "the peer that is down is to be tried again, and the other is not", func() bool {
		status, err := mpreg.Call[mpreg.Status](t.Context(), s.Client(), "mpreg.status")
		testkit.Must(t, err)
		waits := make(map[string]float64)
		for _, seed := range status.Seeds {
			waits[seed.URL] = seed.NextAttemptMS
		}
		return status.Members.Alive == 2 && waits[testkit.Nowhere] >= 1 && waits[testkit.Nowhere] < 20_000 && waits[up.URL()] == 0
	})
}

// TestStatusLinks checks that the status tells the links of a node apart, and counts their
// bytes.
func TestStatusLinks(t *testing.T) {
	nodes := nodetest.Trio(t, func(int, *mpreg.Server) {})
	s := nodes[0]
	before := nodetest.Status(t, s)
	fine(t, nodetest.Connect(t, s.URL()))
	text := testkit.Dial(t, s.URL(), websocket.Dialer{})
	testkit.RegisterWorker(t, s.URL(), `{"fun":"dig"}`)
	if got := text.Results(testkit.Request(`{"name":"a","fun":"echo","args":[1]}`)); got != `{"a":1}` {
		t.Error(got)
	}
	var after mpreg.Status
	testkit.Eventually(t, "the node has one link to each of the others", func() bool { // two nodes may have dialed each other
		after = nodetest.Status(t, s)
		return after.LinkKinds == mpreg.LinkCounts{Clients: 1, JSONClients: 1, Workers: 1, Nodes: 2}
	})
	for name, grew := range map[string]int64{
		"read": after.LinkBytes.In - before.LinkBytes.In, "written": after.LinkBytes.Out - before.LinkBytes.Out,
	} {
		if grew < 100 {
			t.Errorf("%d more bytes %s", grew, name)
		}
	}
	if g := after.GossipBytes; g.In == 0 || g.Out == 0 || g.In > after.LinkBytes.In || g.Out > after.LinkBytes.Out {
		t.Errorf("gossip %+v of %+v", g, after.LinkBytes)
	}
}

// TestStatusQueued checks that the status counts the calls that wait for their turn.
func TestStatusQueued(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	open := make(chan struct{})
	testkit.Must(t, s.Register("one", mpreg.Func(func() { <-open }, mpreg.MaxConcurrent(1))))
	var calls []<-chan testkit.Outcome[mpreg.Value]
	for range 3 {
		calls = append(calls, testkit.Later(func() (mpreg.Value, error) { return s.Client().Call(context.Background(), "one") }))
	}
	testkit.Eventually(t, "two calls wait", func() bool { return s.Status().Queued == 2 })
	close(open)
	for _, c := range calls {
		if o := <-c; o.Err != nil {
			t.Error(o.Err)
		}
	}
	if n := s.Status().Queued; n != 0 {
		t.Errorf("%d calls wait after the last", n)
	}
}

// TestStatusRetries checks that the status counts attempts at other nodes, and what they
// leave of the budget.
func TestStatusRetries(t *testing.T) {
	nodes := nodetest.Trio(t, func(i int, s *mpreg.Server) {
		if i > 0 {
			testkit.Must(t, s.Register("f", func() {}))
		}
	}, mpreg.WithInterceptors(func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			if inv.Function == "f" {
				return mpreg.Value{}, mpreg.Errorf(mpreg.Unavailable, "not here")
			}
			return next(ctx, inv)
		}
	}))
	if _, err := nodes[0].Client().Call(t.Context(), "f"); err == nil {
		t.Error("it ran")
	}
	if got := nodes[0].Status(); got.Retries != 1 || got.RetryBudget != 99 {
		t.Errorf("%d retries, %d left", got.Retries, got.RetryBudget)
	}
}

// TestStatusWhileLinksOpen lets the race detector check that the status may count links that are still opening.
func TestStatusWhileLinksOpen(t *testing.T) {
	const clients = 20
	s := nodetest.Serve(t, mpreg.Config{})
	ctx, cancel := context.WithCancel(t.Context())
	var polling sync.WaitGroup
	defer polling.Wait()
	defer cancel()
	polling.Go(func() {
		for ctx.Err() == nil {
			s.Status()
		}
	})
	for range clients {
		fine(t, nodetest.Connect(t, s.URL()))
	}
	if got := s.Status().LinkKinds; got != (mpreg.LinkCounts{Clients: clients}) {
		t.Errorf("links: %+v", got)
	}
}
