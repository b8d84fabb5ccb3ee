package chaos_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestChaosInput streams input through the clusters and faults of TestChaos. No function may see a gap, a
// duplicate or the clean end of an incomplete stream, and only one run of a call may get items.
func TestChaosInput(t *testing.T) {
	first, n := uint64(0), 8
	if *seeds > 0 {
		n = *seeds
	}
	if *oneSeed >= 0 {
		first, n = uint64(*oneSeed), 1
	}
	outcomes := make(map[string]int)
	for seed := first; seed < first+uint64(n); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { newScenario(seed).runUploads(t, outcomes) })
		})
	}
	t.Log(list(outcomes))
}

// runUploads is like run, with uploads in place of the scenario's functions and calls.
func (s *scenario) runUploads(t *testing.T, outcomes map[string]int) {
	r := rand.New(rand.NewPCG(s.seed, 5))
	s.clients = slices.DeleteFunc(s.clients, func(c *caller) bool { return c.http != nil })
	uploads := make([]*upload, 4*s.lasts/time.Second)
	for i := range uploads {
		uploads[i] = newUpload(r, i, s)
	}
	l := newLedger()
	providers := r.Perm(s.nodes)[:2+r.IntN(s.nodes-2)] // the others relay
	c := mpregtest.NewCluster(t, s.nodes, mpregtest.Latency(s.latency), mpregtest.Config(s.configure),
		mpregtest.ServerOptions(func(node int) []mpreg.ServerOption {
			opts := []mpreg.ServerOption{mpreg.WithLogger(testkit.Quiet)}
			if node%2 == 1 {
				opts = append(opts, mpreg.WithInterceptors(retryOnce))
			}
			return opts
		}),
		mpregtest.Setup(func(node int, server *mpreg.Server) error {
			if !slices.Contains(providers, node) {
				return nil
			}
			return receiver{uploads, l}.register(server)
		}))
	for i, from := range s.clients {
		opts := []mpreg.ClientOption{mpreg.WithLogger(testkit.Quiet)}
		if i%2 == 1 {
			opts = append(opts, mpreg.WithInterceptors(retryOnce))
		}
		from.connect(c, opts)
	}
	c.WaitConverged()

	start := time.Now()
	var calling sync.WaitGroup
	for _, u := range uploads {
		calling.Go(func() {
			testkit.Pass(u.at)
			u.do(t.Context(), s.clients[u.client].get())
		})
	}
	inject := &injector{scenario: s, cluster: c, down: make(map[int]bool), count: make(map[string]int)}
	for _, f := range s.faults {
		if f.affectsUploads(s) {
			testkit.Pass(time.Until(start.Add(f.at)))
			if inject.strike(f) {
				t.Logf("%v: %v", f.at, f)
			}
		}
	}
	testkit.Pass(time.Until(start.Add(s.lasts)))
	inject.clearFaults()
	testkit.Within(t, "the uploads end", testkit.Later(func() (any, error) { calling.Wait(); return nil, nil }))
	c.WaitConverged()
	var servers []*mpreg.Client
	for _, n := range c.Nodes() {
		servers = append(servers, n.Server().Client())
	}
	if left := restless(t, servers, l); len(left) > 0 {
		t.Errorf("%v after everything was healed there is still:\n  %s", patience, strings.Join(left, "\n  "))
	}
	for _, u := range uploads {
		outcomes[u.outcome()]++
		if problems := u.audit(s); len(problems) > 0 {
			t.Errorf("%v:\n  %s", u, strings.Join(problems, "\n  "))
		}
	}
}

// affectsUploads reports whether a fault concerns nodes, the network or a Go client.
func (f fault) affectsUploads(s *scenario) bool {
	switch f.kind {
	case "withdraw", "offer", "replace", "kill worker", "restart worker":
		return false
	}
	return f.kind != "hang up" || f.which < len(s.clients)
}

// retryOnce is an interceptor that repeats a failed call, even if that is not safe.
func retryOnce(next mpreg.Invoker) mpreg.Invoker {
	return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
		if v, err := next(ctx, inv); err == nil {
			return v, nil
		}
		return next(ctx, inv)
	}
}

// audit compares what the functions saw with what the caller sent and was told.
func (u *upload) audit(s *scenario) []string {
	u.mu.Lock()
	defer u.mu.Unlock()
	problems := u.problems
	wrong := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	if u.readers > 1 || u.producers > 1 {
		wrong("the producer ran %d times, and %d runs got items", u.producers, u.readers)
	}
	if u.producing {
		wrong("the producer still runs")
	}
	if u.took > u.timeout+overdue {
		wrong("it ended %v after its deadline", u.took-u.timeout)
	}
	e, _ := errors.AsType[*mpreg.Error](u.err)
	switch {
	case u.err == nil:
		if u.cleanEnds != 1 || u.result != u.items {
			wrong("it succeeded with the result %d, after %d clean ends", u.result, u.cleanEnds)
		}
	case e == nil:
		wrong("the error is a %T", u.err)
	case e.Executed == mpreg.ExecutedNo:
		if u.producers > 0 {
			wrong("its input was read, and the error says that it was not executed")
		}
	case errors.Is(e, errUpload), e.Code == mpreg.DeadlineExceeded && u.took >= u.timeout-overdue, e.Code == mpreg.Canceled && u.cancel > 0:
	case s.calm(), s.gentle() && u.producers > 0:
		wrong("nothing had happened that could be noticed")
	}
	return problems
}

// outcome classifies an upload for the log.
func (u *upload) outcome() string {
	u.mu.Lock()
	defer u.mu.Unlock()
	if e, ok := errors.AsType[*mpreg.Error](u.err); ok {
		return e.Code.String() + "/" + e.Executed.String()
	}
	if u.runs > 1 {
		return "ok after failover"
	}
	return "ok"
}
