package loadtest_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

const smallCalls = 1000

// timeoutsAfterReport returns how many of the small calls fail after a report that took the given time.
func timeoutsAfterReport(t *testing.T, reportTime time.Duration) int64 {
	const limit = 8 << 20
	var failed atomic.Int64
	synctest.Test(t, func(t *testing.T) {
		query := func(takes time.Duration, size int) string {
			testkit.Pass(takes)
			return strings.Repeat("x", size)
		}
		c := mpregtest.NewCluster(t, 1,
			mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.MaxInFlightBytes = limit }),
			quietNodes,
			mpregtest.Setup(func(_ int, s *mpreg.Server) error { return s.Register("query", query) }))
		other := c.Client().With(mpreg.Timeout(5 * time.Second))
		if _, err := other.Call(t.Context(), "query", time.Second, 10); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Client().Call(t.Context(), "query", reportTime, limit/32); err != nil {
			t.Fatal(err)
		}
		var running sync.WaitGroup
		for range smallCalls {
			running.Go(func() {
				if _, err := other.Call(t.Context(), "query", time.Second, 10); err != nil {
					failed.Add(1)
				}
			})
			testkit.Pass(20 * time.Millisecond)
		}
		running.Wait()
	})
	return failed.Load()
}

func TestReportDoesNotThrottleOtherClients(t *testing.T) {
	testkit.Large(t)
	if n := timeoutsAfterReport(t, 10*time.Second); n > 0 {
		t.Fatalf("control: %d of %d calls failed after a report of 10 s", n, smallCalls)
	}
	if n := timeoutsAfterReport(t, time.Minute); n > 0 {
		t.Errorf("%d of %d small calls timed out on an idle node after another client's report", n, smallCalls)
	}
}

const (
	memoryLimit = 2 << 20
	resultSize  = 66 << 10
	perClient   = memoryLimit/8/resultSize + 1 // results that one client's budget covers
)

// unguarded returns for how many of n functions a second client could start more calls than its budget covers.
func unguarded(t *testing.T, n int) (count int) {
	synctest.Test(t, func(t *testing.T) {
		var running atomic.Int64
		report := func(ctx context.Context) (string, error) {
			running.Add(1)
			defer running.Add(-1)
			select {
			case <-time.After(time.Second):
				return strings.Repeat("x", resultSize), nil
			case <-ctx.Done():
				return "", ctx.Err()
			}
		}
		c := mpregtest.NewCluster(t, 1,
			mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.MaxInFlightBytes = memoryLimit }),
			quietNodes)
		first, second := c.Client(), c.Client()
		for i := range n {
			c.Node(0).Server().MustRegister(fmt.Sprint("report", i), report)
			if _, err := first.Call(t.Context(), fmt.Sprint("report", i)); err != nil {
				t.Fatal(err)
			}
		}
		for i := range n {
			ctx, cancel := context.WithCancel(t.Context())
			var calls sync.WaitGroup
			for range 5 * perClient {
				calls.Go(func() { _, _ = second.Call(ctx, fmt.Sprint("report", i)) })
			}
			testkit.Pass(500 * time.Millisecond)
			if running.Load() > perClient {
				count++
			}
			cancel()
			calls.Wait()
			testkit.Pass(time.Millisecond)
		}
	})
	return count
}

func TestResultBudgetHoldsForEveryFunction(t *testing.T) {
	if unguarded(t, 1) > 0 {
		t.Fatal("control: the budget does not hold for a single function")
	}
	const functions = 120
	if n := unguarded(t, functions); n > 0 {
		t.Errorf("for %d of %d functions with known large results, a client's calls all started at once", n, functions)
	}
}
