package chaos_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// run runs the scenario in a bubble, and counts what happened.
func (s *scenario) run(t *testing.T, sum *tally) {
	l := newLedger()
	l.keeper = new(keeper)
	var chains chainCounter
	opts := []mpregtest.Option{
		mpregtest.Latency(s.latency),
		mpregtest.Config(s.configure),
		mpregtest.ServerOptions(func(node int) []mpreg.ServerOption { return hooksOf(s.seed, node).options(l.keeper, *logs) }),
		mpregtest.Setup(func(node int, server *mpreg.Server) error {
			hooksOf(s.seed, node).attach(l.keeper, server)
			if len(hooksOf(s.seed, node)) > 0 { // the other nodes are meant to run without hooks
				chains.attach(server)
			}
			for _, f := range s.functions {
				if err := f.register(node, server, l); err != nil {
					return err
				}
			}
			return nil
		}),
	}
	c := mpregtest.NewCluster(t, s.nodes, opts...)
	for _, from := range s.clients {
		from.connect(c, clientOptions())
		if from.http != nil {
			defer from.http.transport.CloseIdleConnections()
		}
	}
	workers := startWorkers(t, s, l, c.Dial, func(node int) string { return "ws://" + nodeName(node) })
	c.WaitConverged()

	start := time.Now()
	var calling sync.WaitGroup
	for _, call := range s.calls {
		calling.Go(func() {
			testkit.Pass(call.at)
			s.clients[call.client].do(t.Context(), call)
			if s.steady() {
				testkit.Pass(promptly)
				call.ceased(l)
			}
		})
	}
	inject := &injector{scenario: s, cluster: c, ledger: l, workers: workers, down: make(map[int]bool), count: make(map[string]int)}
	for _, f := range s.faults {
		testkit.Pass(time.Until(start.Add(f.at)))
		if inject.strike(f) {
			t.Logf("%v: %v", f.at, f)
		}
	}
	testkit.Pass(time.Until(start.Add(s.lasts)))
	inject.clearFaults()
	sum.scenarios, sum.faults, sum.wrong = 1, inject.count, make(map[string]int)
	s.await(t, &calling, sum)
	workers.await(t)
	c.WaitConverged()
	servers := make([]*mpreg.Client, s.nodes)
	for i, n := range c.Nodes() {
		servers[i] = n.Server().Client()
	}
	if left := restless(t, servers, l); len(left) > 0 {
		sum.wrong[leak] += len(left)
		t.Errorf("%v after everything was healed there is still:\n  %s", patience, strings.Join(left, "\n  "))
	}
	s.works(t)
	s.conclude(t, l, inject.failed, sum)
	addAll(&sum.paths, workers.takeCounts())
	addAll(&sum.paths, map[string]int{chainPath: chains.count()})
	sum.verified(t, l.keeper.verify())
}

// configure configures a node.
func (s *scenario) configure(node int, cfg *mpreg.Config) {
	cfg.DrainTimeout = s.drain
	cfg.LeaseMemoryBytes, cfg.MaxLeaseBytes = s.memory, s.leased
	cfg.KeepBytes, cfg.MaxInFlightBytes, cfg.MaxParallel = s.keep, s.inFlight, s.parallel
	cfg.Unreachable = node >= s.nodes-s.hidden
	for hidden := s.nodes - s.hidden; hidden < s.nodes; hidden++ {
		cfg.Peers = slices.DeleteFunc(cfg.Peers, func(url string) bool { return url == fmt.Sprintf("ws://node-%d", hidden) })
	}
}

// calm reports whether there are no faults, steady whether there are none of
// nodes or the network. gentle reports whether callers can notice no fault,
// except that a function is not offered for a while.
func (s *scenario) calm() bool { return len(s.kinds) == 0 }
func (s *scenario) steady() bool {
	return s.calm() || slices.Equal(s.kinds, []string{"hang up", "withdraw", "replace", "kill worker"})
}
func (s *scenario) gentle() bool {
	return s.calm() || slices.Equal(s.kinds, []string{"drain", "replace"})
}

// promptly is how soon calls must end that no caller waits for, if no fault
// delays the news.
const promptly = 100 * time.Millisecond

// await waits for the calls, longer than any of them may take. Without this
// limit, fake time would go on for ever if a call never ended.
func (s *scenario) await(t *testing.T, calling *sync.WaitGroup, sum *tally) {
	done := make(chan struct{})
	go func() { calling.Wait(); close(done) }()
	select {
	case <-done:
	case <-time.After(time.Minute):
		for _, c := range s.calls {
			if c.took == 0 && c.err == nil {
				sum.wrong[late]++
				t.Errorf("%v: it has not ended", c)
			}
		}
		t.FailNow() // this makes the bubble print where its goroutines are
	}
}

// patience is how long after the last fault something may still run or be held.
const patience = time.Minute

// restless waits until no function runs and no node holds a result any more. It returns what is left
// when its patience is at an end. Each client is that of one node.
func restless(t *testing.T, nodes []*mpreg.Client, l *ledger) []string {
	start := time.Now()
	poll := time.Tick(100 * time.Millisecond)
	for {
		left := l.busy()
		for i, client := range nodes {
			status, err := mpreg.Call[mpreg.Status](t.Context(), client, "mpreg.status")
			if errors.Is(err, mpreg.ResourceExhausted) { // a function that ignores its context may still hold memory
				left = append(left, fmt.Sprintf("%s is full: %v", nodeName(i), err))
				continue
			}
			if err != nil {
				t.Fatalf("the status of %s: %v", nodeName(i), err)
			}
			if status.InFlight != 1 || status.Leases != (mpreg.LeaseCounts{}) || status.State != "running" { // the call for the status is in flight
				left = append(left, fmt.Sprintf("%s is %s and has %d requests in flight, and leases %+v", nodeName(i), status.State, status.InFlight-1, status.Leases))
			}
		}
		if len(left) == 0 || time.Since(start) > patience {
			return left
		}
		<-poll
	}
}

// works fails the test unless each Go client can call each function.
func (s *scenario) works(t *testing.T) {
	r := rand.New(rand.NewPCG(s.seed, 1))
	for i, from := range s.clients {
		if from.http != nil {
			continue // it has no state to recover
		}
		client := from.get()
		if err := client.Ready(t.Context()); err != nil {
			t.Errorf("client %d is not ready: %v", i, err)
			continue
		}
		for _, f := range s.functions {
			w := work{Key: fmt.Sprintf("last/%s-%d", f.name, i), Seed: r.Uint64()}
			want := w.compute(f.name, []any{}).tree()
			if f.streams {
				w.Items = 3
				want = w.items(f.name)
			}
			got, err := mpreg.Call[any](t.Context(), client, f.name, f.arguments(w, []any{})...)
			if err != nil || !same(got, want) {
				t.Errorf("when all is well again client %d calls %s: %v, %v, want %v", i, f.name, got, err, want)
			}
		}
	}
}

// conclude compares all calls with the ledger. failed are the errors of drains.
func (s *scenario) conclude(t *testing.T, l *ledger, failed []error, sum *tally) {
	sum.commands = l.total()
	if s.gentle() {
		for _, err := range failed {
			t.Errorf("a node that had enough time did not drain: %v", err)
		}
	}
	for _, c := range s.calls {
		sum.ended(c)
		sum.repeated += c.audit(l)
		switch e := c.err; {
		case e == nil, e.Code == ownCode, e.Code == mpreg.Internal, e.Code == mpreg.Canceled, e.Code == mpreg.DeadlineExceeded, e.Details["cause"] != nil:
		case e.Code == mpreg.ResourceExhausted && (e.Details["limit"] == "max_concurrent" || s.inFlight > 0 && e.Details["limit"] == "in_flight_bytes"):
		case s.calm(), s.gentle() && e.Executed != mpreg.ExecutedNo && e.Details["attempts"] == nil:
			c.wrong(groundless, "nothing had happened that could be noticed")
		}
		if len(c.bad) > 0 {
			t.Errorf("call %v:%s", c, c.complaints(sum.wrong))
		}
	}
}
