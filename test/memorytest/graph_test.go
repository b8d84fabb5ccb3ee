package memorytest_test

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// pairs returns a graph that loads n parts and measures each.
func pairs(n int) *mpreg.Request {
	r := mpreg.NewRequest()
	for i := range n {
		r.Add("measure", r.Add("load", i))
	}
	return r
}

// sendPairs is a function that sends such a graph as a nested request.
func sendPairs(ctx context.Context, n int) error {
	_, err := mpreg.FromContext(ctx).Do(ctx, pairs(n))
	return err
}

// TestGraphsKeepTheBudgetOfTheirProvider counts the loads that run at once. Large ones must fit the budget, and small ones must
// not be held back.
func TestGraphsKeepTheBudgetOfTheirProvider(t *testing.T) {
	const parts, large, budget = 60, 128 << 10, 2 << 20
	do := func(ctx context.Context, c *mpreg.Client, r *mpreg.Request) error { _, err := c.Do(ctx, r); return err }
	for name, send := range map[string]func(context.Context, *mpregtest.Node, int) error{
		"client": func(ctx context.Context, entry *mpregtest.Node, n int) error {
			return do(ctx, entry.Client(), pairs(n))
		},
		"without chains": func(ctx context.Context, entry *mpregtest.Node, n int) error {
			return do(ctx, entry.Client(), pairs(n).IncludeSummary())
		},
		"in process": func(ctx context.Context, entry *mpregtest.Node, n int) error {
			return do(ctx, entry.Server().Client(), pairs(n))
		},
		"nested": func(ctx context.Context, entry *mpregtest.Node, n int) error {
			_, err := entry.Client(mpreg.OnNode(entry.Name())).Call(ctx, "pairs", n)
			return err
		},
	} {
		for _, tt := range []struct{ entry, size, least, most int }{
			{0, large, 2, budget / large}, {1, large, 2, budget / large}, {0, 10, parts, parts}, {1, 10, parts, parts},
		} {
			synctest.Test(t, func(t *testing.T) {
				c := mpregtest.NewCluster(t, 2,
					mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.MaxInFlightBytes, cfg.MaxMessageBytes = budget, budget/4 }),
					mpregtest.Setup(func(_ int, s *mpreg.Server) error { return s.Register("pairs", sendPairs) }))
				var running, most atomic.Int32
				c.Node(1).Server().MustRegister("measure", func(part mpreg.Value) int { return len(part.Bytes()) })
				c.Node(1).Server().MustRegister("load", func(int) string {
					running.Add(1)
					defer running.Add(-1)
					testkit.Pass(150 * time.Millisecond)
					most.Store(max(most.Load(), running.Load()))
					testkit.Pass(150 * time.Millisecond)
					return strings.Repeat("x", tt.size)
				})
				c.WaitConverged()
				for _, n := range []int{1, parts} { // the first request shows how large the results are
					testkit.Must(t, send(t.Context(), c.Node(tt.entry), n))
				}
				if got := int(most.Load()); got < tt.least || got > tt.most {
					t.Errorf("%s, through node %d: got %d loads of %d bytes at once, want %d to %d", name, tt.entry, got, tt.size, tt.least, tt.most)
				}
			})
		}
	}
}

// TestRecursiveGraphsDoNotWaitForEachOther has calls that hold reservations while their nested graphs need some too.
func TestRecursiveGraphsDoNotWaitForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := mpregtest.NewCluster(t, 1, mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.MaxInFlightBytes = 4 << 20 })).Node(0)
		n.Server().MustRegister("measure", func(part mpreg.Value) int { return len(part.Bytes()) })
		n.Server().MustRegister("tree", func(ctx context.Context, depth int) (_ string, err error) {
			if depth > 0 {
				r := mpreg.NewRequest()
				for range 3 {
					r.Add("measure", r.Add("tree", depth-1))
				}
				_, err = mpreg.FromContext(ctx).Do(ctx, r)
			}
			return strings.Repeat("x", 512<<10), err
		})
		for _, depth := range []int{1, 3} {
			_, err := n.Client(mpreg.Timeout(500*time.Millisecond)).Call(t.Context(), "tree", depth) // less than a reservation lasts
			testkit.Must(t, err)
		}
	})
}
