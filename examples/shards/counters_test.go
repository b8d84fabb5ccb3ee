package main

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

func newCluster(t *testing.T, n int) *mpregtest.Cluster {
	var following sync.WaitGroup
	t.Cleanup(following.Wait)
	return mpregtest.NewCluster(t, n, mpregtest.Latency(5*time.Millisecond),
		mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
			return []mpreg.ServerOption{mpreg.WithLogger(slog.New(slog.DiscardHandler))}
		}),
		mpregtest.Setup(func(_ int, node *mpreg.Server) error {
			c, err := newCounters(node, slog.New(slog.DiscardHandler))
			following.Go(func() { c.followMembers(t.Context()) })
			return err
		}))
}

// addToAll adds n to each counter through a node, and returns the totals. That of a failed call is -1.
func addToAll(ctx context.Context, node *mpregtest.Node, n int) (totals [loadedCounters]int) {
	var running sync.WaitGroup
	for i := range totals {
		running.Go(func() {
			var err error
			if totals[i], err = mpreg.Call[int](ctx, node.Server().Client(), "add", counterName(i), n); err != nil {
				totals[i] = -1
			}
		})
	}
	running.Wait()
	return totals
}

// ownedBy reports for each counter whether a node owns it.
func ownedBy(ctx context.Context, node *mpregtest.Node) (owned [loadedCounters]bool) {
	c := &counters{node: node.Server()}
	for i := range owned {
		owned[i] = c.owns(ctx, shardOf(counterName(i)))
	}
	return owned
}

func TestRollingRestartLosesNoWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 6)
		l := startLoad(t, c.ClientOf([]int{0, 1, 2}))
		for _, node := range c.Nodes() {
			l.round()
			if err := node.Stop(); err != nil {
				t.Fatal(err)
			}
			node.Restart()
		}
		l.round()
		l.check()
	})
}

func TestCrashResetsOnlyItsShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 4)
		addToAll(t.Context(), c.Node(0), 5)
		owned := ownedBy(t.Context(), c.Node(3))
		c.Node(3).Kill()
		c.WaitConverged()
		for i, total := range addToAll(t.Context(), c.Node(0), 1) {
			if want := map[bool]int{true: 1, false: 6}[owned[i]]; total != want {
				t.Errorf("counter %d is %d, want %d", i, total, want)
			}
		}
	})
}

func TestSurvivorOfTwoKeepsServing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)
		owned := ownedBy(t.Context(), c.Node(1))
		c.Node(0).Kill()
		testkit.Pass(30 * time.Second)
		for i, total := range addToAll(t.Context(), c.Node(1), 1) {
			if owned[i] && total != 1 {
				t.Errorf("counter %d is %d, want 1", i, total)
			}
		}
	})
}

func TestPartitionSplitsCountsUntilItHeals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 5)
		addToAll(t.Context(), c.Node(0), 5)
		owned := ownedBy(t.Context(), c.Node(4))
		c.Partition([]int{4})
		testkit.Pass(30 * time.Second)
		majority := addToAll(t.Context(), c.Node(0), 1)
		minority := addToAll(t.Context(), c.Node(4), 100)
		c.Heal()
		testkit.Pass(2 * time.Minute)
		for i, healed := range addToAll(t.Context(), c.Node(1), 0) {
			want := [3]int{6, -1, 6}
			if owned[i] {
				want = [3]int{1, 105, 106}
			}
			if got := [3]int{majority[i], minority[i], healed}; got != want {
				t.Errorf("counter %d is %v on the two sides and afterwards, want %v", i, got, want)
			}
		}
	})
}
