package clustertest_test

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestSeedFromLookup(t *testing.T) {
	const problem = "Connections to the seed ws://node-2 fail on node-0, node-1"
	// lookUp makes three nodes find each other by a lookup, which returns the first listed of them.
	lookUp := func(listed *atomic.Int32, fixed ...string) func(int, *mpreg.Config) []mpreg.ServerOption {
		listed.Store(3)
		return func(_ int, cfg *mpreg.Config) []mpreg.ServerOption {
			cfg.Peers = fixed
			return []mpreg.ServerOption{mpreg.WithPeers(func(context.Context) ([]string, error) { return urls(0, 1, 2)[:listed.Load()], nil })}
		}
	}
	// wantSeeds ignores the other problems, such as the shard of a stopped node.
	wantSeeds := func(t *testing.T, n *mpregtest.Node, want ...string) {
		t.Helper()
		got := slices.DeleteFunc(problemsAt(t, n), func(p string) bool { return !strings.Contains(p, "seed") })
		if !slices.Equal(got, want) {
			t.Fatalf("got the problems %q, want %q", got, want)
		}
	}
	inBubble(t, "replaced", func(t *testing.T) {
		var listed atomic.Int32
		c := newUnjoinedCluster(t, 3, lookUp(&listed))
		testkit.Pass(40 * time.Second)
		c.Node(2).Stop()
		for second := range 300 {
			if second == 75 {
				listed.Store(2)
			}
			wantSeeds(t, c.Node(0)) // takes a second
		}
	})
	inBubble(t, "listed for good", func(t *testing.T) {
		c := newUnjoinedCluster(t, 3, lookUp(new(atomic.Int32)))
		testkit.Pass(40 * time.Second)
		c.Node(2).Stop()
		testkit.Pass(150 * time.Second)
		wantSeeds(t, c.Node(0), problem)
		c.Node(2).Restart()
		c.WaitConverged()
		wantSeeds(t, c.Node(0))
	})
	inBubble(t, "also configured", func(t *testing.T) {
		c := newUnjoinedCluster(t, 3, lookUp(new(atomic.Int32), urls(2)...))
		testkit.Pass(40 * time.Second)
		c.Node(2).Stop()
		testkit.Pass(50 * time.Second)
		wantSeeds(t, c.Node(0), problem)
	})
	inBubble(t, "another cluster", func(t *testing.T) {
		c := newUnjoinedCluster(t, 3, func(i int, cfg *mpreg.Config) []mpreg.ServerOption {
			if i == 2 {
				cfg.ClusterID, cfg.Peers = "other", nil
				return nil
			}
			return lookUp(new(atomic.Int32))(i, cfg)
		})
		testkit.Pass(50 * time.Second)
		wantSeeds(t, c.Node(0), problem)
	})
	inBubble(t, "isolated", func(t *testing.T) {
		c := newUnjoinedCluster(t, 3, lookUp(new(atomic.Int32)))
		c.Partition([]int{0}, []int{1, 2})
		c.Node(0).Kill()
		c.Node(0).Restart()
		testkit.Pass(15 * time.Second)
		if got := problemsAt(t, c.Node(0)); !slices.Contains(got, "Connections to the seed ws://node-2 fail on node-0") {
			t.Errorf("got the problems %q, want the seeds", got)
		}
	})
}
