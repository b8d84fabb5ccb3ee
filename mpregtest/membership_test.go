package mpregtest_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// hostsOwn has each node offer the function where, with its own name as the
// loc.
func hostsOwn(_ int, s *mpreg.Server) error {
	return s.Register("where", s.Name, s.Name())
}

// serves fails the test unless exactly these nodes answer calls from a node.
// The node may still know of others, but waits for none longer than a dial
// takes.
func serves(t *testing.T, c *mpregtest.Cluster, from *mpregtest.Node, want ...*mpregtest.Node) {
	t.Helper()
	wanted := make(map[string]bool)
	for _, n := range want {
		wanted[n.Name()] = true
	}
	for _, to := range c.Nodes() {
		client := from.Server().Client().With(mpreg.At(to.Name()), mpreg.Timeout(3*time.Second))
		got, err := mpreg.Call[string](t.Context(), client, "where")
		switch {
		case wanted[to.Name()] && (got != to.Name() || err != nil):
			t.Errorf("%s calls %s: %q, %v", from.Name(), to.Name(), got, err)
		case !wanted[to.Name()] && !errors.Is(err, mpreg.NotFound) && !errors.Is(err, mpreg.Unavailable):
			t.Errorf("%s calls %s, which it can't reach: %q, %v", from.Name(), to.Name(), got, err)
		}
	}
}

// agree fails the test unless these nodes know and reach each other, and no others.
func agree(t *testing.T, c *mpregtest.Cluster, nodes ...*mpregtest.Node) {
	t.Helper()
	know(t, nodes...)
	for _, n := range nodes {
		serves(t, c, n, nodes...)
	}
}

// TestSeeds checks the peers that each node is configured with.
func TestSeeds(t *testing.T) {
	for seeds, want := range map[int][]string{
		-1: {"12", "02", "01"},
		0:  {"12", "02", "01"},
		1:  {"", "0", "0"},
		2:  {"1", "0", "01"},
		3:  {"12", "02", "01"},
		9:  {"12", "02", "01"},
	} {
		got := make([]string, 3)
		mpregtest.NewCluster(t, 3, mpregtest.NoWait(), mpregtest.Seeds(seeds),
			mpregtest.Config(func(i int, cfg *mpreg.Config) {
				for _, url := range cfg.Peers {
					got[i] += url[len("ws://node-"):]
				}
			}))
		if fmt.Sprintf("%q", got) != fmt.Sprintf("%q", want) {
			t.Errorf("Seeds(%d): they are told of %q, want %q", seeds, got, want)
		}
	}
}

// TestSeedsAreEnough checks that nodes discover each other through one seed, and then no longer
// need it.
func TestSeedsAreEnough(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 6, mpregtest.Seeds(1), mpregtest.Setup(hostsOwn), quiet())
		agree(t, c, c.Nodes()...)
		c.Node(0).Kill()
		c.WaitConverged()
		agree(t, c, c.Nodes()[1:]...)
		c.Node(0).Restart()
		c.WaitConverged()
		agree(t, c, c.Nodes()...)
	})
}

// TestPartitionAndHeal: each side is a cluster, and afterwards all nodes are
// one again.
func TestPartitionAndHeal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 5, mpregtest.Setup(hostsOwn), quiet())
		for _, row := range []struct{ groups, sides [][]int }{
			{[][]int{{0, 1, 2}, {3, 4}}, [][]int{{0, 1, 2}, {3, 4}}},
			{[][]int{{2}}, [][]int{{2}, {0, 1, 3, 4}}},
			{[][]int{{0}, {1}, {2}, {3}, {4}}, [][]int{{0}, {1}, {2}, {3}, {4}}},
		} {
			c.Partition(row.groups...)
			c.WaitConverged()
			for _, side := range row.sides {
				var nodes []*mpregtest.Node
				for _, i := range side {
					nodes = append(nodes, c.Node(i))
				}
				agree(t, c, nodes...)
			}
			c.Heal()
			c.WaitConverged()
			agree(t, c, c.Nodes()...)
		}
	})
}

// TestShortPartition checks that a brief partition marks no node as dead, and that calls made
// during it complete.
func TestShortPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(hostsOwn))
		for name, silence := range map[string]struct{ begin, end func() }{
			"partition": {func() { c.Partition([]int{1}) }, c.Heal},
			"freeze":    {c.Node(1).Freeze, c.Node(1).Thaw},
			"there":     {func() { c.Cut(0, 1) }, c.Heal},
			"back":      {func() { c.Cut(1, 0) }, c.Heal},
		} {
			silence.begin()
			answered := make(chan error, 1)
			go func() {
				_, err := c.Node(0).Server().Client().With(mpreg.At("node-1")).Call(t.Context(), "where")
				answered <- err
			}()
			testkit.Pass(time.Second)
			synctest.Wait()
			if len(answered) > 0 {
				t.Errorf("%s: answered, with %v", name, <-answered)
				continue
			}
			silence.end()
			if err := <-answered; err != nil {
				t.Errorf("%s: %v", name, err)
			}
			know(t, c.Nodes()...)
		}
	})
}

// TestRestartKeepsPartition: a restarted node is on the same side of a partition as
// before.
func TestRestartKeepsPartition(t *testing.T) {
	for name, end := range map[string]func(*mpregtest.Node) error{
		"Kill": func(n *mpregtest.Node) error { n.Kill(); return nil },
		"Stop": (*mpregtest.Node).Stop,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := mpregtest.NewCluster(t, 4, mpregtest.Setup(hostsOwn), quiet())
				c.Partition([]int{0, 1}, []int{2, 3})
				must(t, end(c.Node(1))) // the nodes behind the partition are not told
				c.WaitConverged()
				agree(t, c, c.Node(0))
				agree(t, c, c.Node(2), c.Node(3))
				c.Node(1).Restart()
				c.WaitConverged()
				agree(t, c, c.Node(0), c.Node(1))
				agree(t, c, c.Node(2), c.Node(3))
				c.Heal()
				c.WaitConverged()
				agree(t, c, c.Nodes()...)
			})
		})
	}
}

// TestFreezeAndThaw checks that a frozen node rejoins as the same Server.
func TestFreezeAndThaw(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 4, mpregtest.Setup(hostsOwn), quiet())
		n, others := c.Node(3), c.Nodes()[:3]
		server, other := n.Server(), c.Node(0).Server()
		n.Freeze()
		n.Freeze() // a second call does nothing
		c.WaitConverged()
		agree(t, c, others...)
		must(t, other.SetResources("moved")) // the frozen node learns of that when it is thawed
		c.WaitConverged()
		n.Thaw()
		c.WaitConverged()
		agree(t, c, c.Nodes()...)
		if n.Server() != server {
			t.Error("it is another server")
		}
		where(t, n.Server().Client().With(mpreg.At("node-0", "moved")), "node-0")
	})
}

// TestEndOfAFrozenNode: Kill and Restart end a Freeze, Stop does not.
func TestEndOfAFrozenNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(hostsOwn), quiet())
		n, others := c.Node(2), c.Nodes()[:2]
		for name, end := range map[string]func(){
			"Kill":          n.Kill,
			"Stop":          func() { must(t, n.Stop()) },
			"Stop and Thaw": func() { must(t, n.Stop()); n.Thaw() },
		} {
			t.Log(name)
			n.Freeze()
			end()
			c.WaitConverged()
			agree(t, c, others...)
			n.Freeze() // it lasts only until the restart
			n.Restart()
			c.WaitConverged()
			agree(t, c, c.Nodes()...)
		}
	})
}

// TestFreezeAll: if all nodes are frozen, WaitConverged does not wait for any
// of them to know another.
func TestFreezeAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(hostsOwn), quiet())
		start := time.Now()
		for _, n := range c.Nodes() {
			n.Freeze()
			must(t, n.Server().SetResources("moved")) // no other node can learn of it
		}
		c.WaitConverged()
		if took := time.Since(start); took != time.Millisecond {
			t.Errorf("waited %v of fake time for frozen nodes", took)
		}
		testkit.Pass(time.Minute)
		for _, n := range c.Nodes() {
			n.Thaw()
		}
		c.WaitConverged()
		agree(t, c, c.Nodes()...)
	})
}

// TestCleanupDuringPartition checks that cleanup does not wait for responses that cannot arrive.
func TestCleanupDuringPartition(t *testing.T) {
	for name, silence := range map[string]func(*mpregtest.Cluster){
		"freeze":    func(c *mpregtest.Cluster) { c.Node(0).Freeze(); c.Node(1).Freeze() },
		"partition": func(c *mpregtest.Cluster) { c.Partition([]int{0}) },
		"cut":       func(c *mpregtest.Cluster) { c.Cut(0, 1) },
	} {
		for _, called := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, called: %v", name, called), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					var start time.Time
					r := recorded(t, func(tb testing.TB) {
						c := mpregtest.NewCluster(tb, 3, mpregtest.Setup(functions))
						if called {
							where(tb, c.Client(), "node-0", "node-1", "node-2")
						}
						silence(c)
						start = time.Now()
					})
					if took := time.Since(start); took != 0 || len(r.reports) != 0 {
						t.Errorf("took %v of fake time; reports: %q", took, r.reports)
					}
				})
			})
		}
	}
}

// TestCut: two nodes that can't talk to each other know each other through a
// third.
func TestCut(t *testing.T) {
	for name, cut := range map[string]func(*mpregtest.Cluster){
		"one way":   func(c *mpregtest.Cluster) { c.Cut(0, 1) },
		"both ways": func(c *mpregtest.Cluster) { c.Cut(0, 1); c.Cut(1, 0) },
		"bridge":    func(c *mpregtest.Cluster) { c.Partition([]int{0, 2}, []int{1, 2}) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := mpregtest.NewCluster(t, 3, mpregtest.Setup(hostsOwn), quiet())
				cut(c)
				testkit.Pass(30 * time.Second) // until the nodes have noticed
				c.WaitConverged()
				know(t, c.Nodes()...)
				serves(t, c, c.Node(2), c.Nodes()...)
				c.Heal()
				c.WaitConverged()
				agree(t, c, c.Nodes()...)
			})
		})
	}
}

// TestSlowCluster checks that latency only delays gossip.
func TestSlowCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 4, mpregtest.Setup(hostsOwn), mpregtest.Latency(100*time.Millisecond), quiet())
		agree(t, c, c.Nodes()...)
		must(t, c.Node(1).Server().Register("late", func() {}))
		c.WaitConverged()
		_, err := c.Node(2).Client().Call(t.Context(), "late")
		must(t, err)
		c.Node(1).Kill()
		must(t, c.Node(2).Stop())
		c.WaitConverged()
		agree(t, c, c.Node(0), c.Node(3))
		c.Node(1).Restart()
		c.Node(2).Restart()
		c.WaitConverged()
		agree(t, c, c.Nodes()...)
	})
}

func TestConvergedNodesAreReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, node := range mpregtest.NewCluster(t, 5, mpregtest.Latency(100*time.Millisecond)).Nodes() {
			if !node.Server().Status().Ready {
				t.Errorf("%s is not ready", node.Name())
			}
		}
	})
}
