package clustertest_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestUnreachableNodes: a node that can't be dialed is still called, by nodes
// that it has a link to and by others.
func TestUnreachableNodes(t *testing.T) {
	testkit.Slow(t)
	for _, n := range []int{3, 24} {
		t.Run(fmt.Sprint(n, " nodes"), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := mpregtest.NewCluster(t, n, mpregtest.Setup(whereabout), mpregtest.Config(func(i int, cfg *mpreg.Config) {
					cfg.Unreachable = i == 1
				}))
				testkit.Pass(15 * time.Second)
				hidden := c.Node(1).Server()
				for _, node := range c.Nodes() {
					wantCall(t, node.Server(), "on-1", "node-1")
					wantCall(t, hidden, fmt.Sprint("on-", n-1), fmt.Sprint("node-", n-1))
					for _, m := range node.Server().Members() {
						if m.ID == hidden.ID() && len(m.URLs) > 0 {
							t.Errorf("%s has the URLs %q of a node that can't be dialed", node.Name(), m.URLs)
						}
					}
				}
			})
		})
	}
}

// TestRelayThroughOnlyNeighbor: a node that can't be dialed, and has a link to only
// one other node, is called through that one, whichever node gets the call
// first.
func TestRelayThroughOnlyNeighbor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n, hidden, way = 9, 0, 1
		c := mpregtest.NewCluster(t, n, mpregtest.Setup(whereabout), mpregtest.Config(func(i int, cfg *mpreg.Config) {
			cfg.Unreachable = i == hidden
		}))
		for i := range n {
			if i != hidden && i != way {
				c.Cut(i, hidden)
				c.Cut(hidden, i)
			}
		}
		testkit.Pass(30 * time.Second)
		id := c.Node(hidden).Server().ID()
		failed := 0
		for i := 2; i < n; i++ {
			for range 10 {
				for nodetest.StateAt(c.Node(i).Server(), id) != mpreg.MemberAlive {
					testkit.Pass(100 * time.Millisecond)
				}
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				if _, err := mpreg.Call[string](ctx, c.Node(i).Server().Client(), fmt.Sprint("on-", hidden)); err != nil {
					t.Logf("node-%d: %v", i, err)
					failed++
				}
				cancel()
			}
		}
		if failed > 0 {
			t.Errorf("%d of %d calls failed", failed, (n-2)*10)
		}
	})
}

// TestRelayAroundBrokenLink: all others reach both, and pass calls on between them. No call
// waits until a dial has timed out, not even the first.
func TestRelayAroundBrokenLink(t *testing.T) {
	testkit.Large(t)
	synctest.Test(t, func(t *testing.T) {
		const n = 20
		c := mpregtest.NewCluster(t, n, mpregtest.Setup(whereabout))
		a, b := []int{0}, []int{1}
		for i := 2; i < n; i++ {
			a, b = append(a, i), append(b, i)
		}
		c.Partition(a, b)
		testkit.Pass(5 * time.Minute)
		for range 30 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if _, err := c.Node(0).Server().Client().Call(ctx, "on-1"); err != nil {
				t.Error(err)
			}
			cancel()
			testkit.Pass(11 * time.Second) // the pause between two attempts to dial is over
		}
	})
}

// TestStoppedNodeIsFoundAgain: the only node that was told of a node's address is gone. The others
// still find the node when it starts again there, whether it had crashed or was stopped.
func TestStoppedNodeIsFoundAgain(t *testing.T) {
	testkit.Slow(t)
	for _, crash := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := mpregtest.NewCluster(t, 4, mpregtest.Config(func(i int, cfg *mpreg.Config) {
				cfg.Peers = nil
				if i > 0 {
					cfg.Peers = []string{fmt.Sprint("ws://node-", i-1)}
				}
			}))
			c.Node(1).Kill()
			c.WaitConverged()
			if crash {
				c.Node(0).Kill()
			} else {
				testkit.Must(t, c.Node(0).Stop())
			}
			testkit.Pass(20 * time.Minute) // until its record is forgotten
			c.Node(0).Restart()
			testkit.Pass(10 * time.Minute)
			if n := len(c.Node(0).Server().Members()); n != 3 {
				t.Errorf("crashed %v: it is in a cluster of %d nodes", crash, n)
			}
		})
	}
}
