package clustertest_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// toNotice is longer than a cluster takes to detect a partition.
const toNotice = 20 * time.Second

// remoteWork are ways for a request to need another node.
var remoteWork = map[string]func(context.Context, *mpreg.Client) error{
	"call": func(ctx context.Context, c *mpreg.Client) error {
		_, err := c.Call(ctx, "remote", 0)
		return err
	},
	"waiting call": func(ctx context.Context, c *mpreg.Client) error {
		_, err := c.With(mpreg.WaitForRoute()).Call(ctx, "remote", 0)
		return err
	},
	"pinned call": func(ctx context.Context, c *mpreg.Client) error {
		_, err := c.With(mpreg.OnNode("node-2")).Call(ctx, "remote", 0)
		return err
	},
	"CallAll": func(ctx context.Context, c *mpreg.Client) (err error) {
		for _, failure := range c.CallAll(ctx, "remote", 0) {
			err = errors.Join(err, failure)
		}
		return err
	},
	"graph that begins locally": func(ctx context.Context, c *mpreg.Client) error {
		r := mpreg.NewRequest()
		r.Add("remote", r.Add("work", 0))
		_, err := c.Do(ctx, r)
		return err
	},
}

// unjoined starts the first n nodes with a seed that never responds.
func unjoined(n int) mpregtest.Option {
	return mpregtest.Config(func(i int, cfg *mpreg.Config) {
		if i < n {
			cfg.Peers = []string{"ws://nowhere:1"}
		} else {
			cfg.Peers = []string{"ws://node-2"}
		}
	})
}

func TestFirstCallLeavesNodeThatIsCutOff(t *testing.T) {
	faults := map[string]func(*testing.T) *trackedClient{
		"alone":    func(t *testing.T) *trackedClient { return partitionedFor(t, toNotice, 5, 0) },
		"minority": func(t *testing.T) *trackedClient { return partitionedFor(t, toNotice, 5, 0, 1) },
		"half":     func(t *testing.T) *trackedClient { return partitionedFor(t, toNotice, 4, 0, 1) },
		"not joined": func(t *testing.T) *trackedClient {
			c := newSteeringCluster(t, 5, unjoined(2), mpregtest.NoWait())
			testkit.Pass(toNotice)
			return c.client(c.urls(0, 1, 2))
		},
	}
	for fault, setUp := range faults {
		for kind, do := range remoteWork {
			if fault == "half" && (kind == "CallAll" || kind == "pinned call") {
				continue // neither half sees more nodes
			}
			inBubble(t, fault+"/"+kind, func(t *testing.T) {
				cl := setUp(t)
				testkit.Must(t, do(t.Context(), cl.Client))
				if runs := cl.cluster.runs.Load(); runs > 1 || cl.node() < 2 {
					t.Errorf("the client is on node %d, and its first command has run %d times", cl.node(), runs)
				}
			})
		}
	}
}

// partitionedFor returns a client whose node is in a group that has been cut off from the rest of n nodes for d.
func partitionedFor(t *testing.T, d time.Duration, n int, group ...int) *trackedClient {
	c := newSteeringCluster(t, n)
	cl := c.client(c.urls(append(group, 2, 3)...))
	cl.mustCall("remote", 0)
	c.Partition(group)
	testkit.Pass(d)
	return cl
}

// TestLongPartition has a partition that outlasts the nodes' memory of each other.
func TestLongPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cl := partitionedFor(t, 12*time.Minute, 4, 0, 1)
		cl.wantCode("remtoe", mpreg.Unavailable)
		testkit.Pass(time.Minute)
		if cl.dialCount() != 1 {
			t.Errorf("%d dials for a mistyped name", cl.dialCount())
		}
		cl.mustCall("remote", 0)
	})
}

// TestIsolatedAfterCrash has healthy nodes that have lost half of the cluster too.
func TestIsolatedAfterCrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSteeringCluster(t, 5)
		cl := c.client(c.urls(0, 1, 2, 3, 4))
		cl.mustCall("work", 0)
		c.Node(3).Kill()
		c.Node(4).Kill()
		c.WaitConverged()
		c.Partition([]int{0})
		testkit.Pass(toNotice)
		testkit.Must(t, remoteWork["CallAll"](t.Context(), cl.Client))
	})
}

// TestSurvivorsKeepServing has dead nodes whose addresses do not respond. Calls that miss them must not delay the others.
func TestSurvivorsKeepServing(t *testing.T) {
	for _, survivors := range []int{1, 2} {
		synctest.Test(t, func(t *testing.T) {
			c := newSteeringCluster(t, 6)
			cl := c.client(c.urls(0, 1, 2, 3, 4, 5), mpreg.Timeout(100*time.Millisecond))
			cl.mustCall("work", 0)
			for _, n := range c.Nodes()[survivors:] {
				n.Freeze()
			}
			testkit.Pass(toNotice)
			for range 100 {
				failing := testkit.Later(func() (any, error) { return nil, cl.call("remote", 0) })
				testkit.Pass(10 * time.Millisecond)
				cl.mustCall("work", 0)
				<-failing
				testkit.Pass(time.Second)
			}
			if cl.node() != 0 {
				t.Errorf("the client is on node %d", cl.node())
			}
		})
	}
}

// TestOutageDoesNotMoveClient has a function that no node can run any more.
func TestOutageDoesNotMoveClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSteeringCluster(t, 3)
		cl := c.client(c.urls(0, 1))
		cl.mustCall("remote", 0)
		c.Node(2).Kill()
		c.WaitConverged()
		for range 100 {
			cl.wantCode("remote", mpreg.Unavailable)
			testkit.Pass(time.Second)
		}
		if cl.node() != 0 || cl.dialCount() > 8 {
			t.Errorf("the client is on node %d after %d dials", cl.node(), cl.dialCount())
		}
	})
}

func TestNestedFailureMovesClient(t *testing.T) {
	for name, urls := range map[string][]int{"list": {0, 2, 3}, "referrals": {0}} {
		inBubble(t, name, func(t *testing.T) {
			c := newSteeringCluster(t, 4)
			cl := c.client(c.urls(urls...))
			cl.mustCall("nested", "remote")
			c.Partition([]int{0})
			testkit.Pass(toNotice)
			if cl.call("nested", "remote") == nil {
				t.Fatal("the node is not cut off")
			}
			testkit.Pass(time.Second)
			cl.mustCall("nested", "remote")
		})
	}
}

func TestStreamFinishesOnNodeThatIsLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const items = 60
		c := newSteeringCluster(t, 4)
		cl := c.client(c.urls(0, 2), mpreg.Timeout(time.Hour))
		got := 0
		for _, err := range mpreg.Stream[int](t.Context(), cl.With(mpreg.OnNode("node-0")), "ticks", items) {
			testkit.Must(t, err)
			switch got++; got {
			case 1:
				c.Partition([]int{0})
			case items / 2:
				cl.mustCall("remote", 0)
			}
		}
		if got != items || cl.node() != 2 {
			t.Errorf("got %d items, and the client is on node %d", got, cl.node())
		}
	})
}

func TestClientStaysIfMovingCannotHelp(t *testing.T) {
	inBubble(t, "mistyped name", func(t *testing.T) {
		c := newSteeringCluster(t, 3)
		cl := c.client(c.urls(0, 1, 2))
		for range 100 {
			cl.wantCode("remtoe", mpreg.Unavailable)
			testkit.Pass(time.Second)
		}
		if cl.dialCount() != 1 {
			t.Errorf("%d dials", cl.dialCount())
		}
	})
	inBubble(t, "local calls", func(t *testing.T) {
		cl := partitionedFor(t, toNotice, 5, 0)
		for range 100 {
			cl.mustCall("work", 0)
			testkit.Pass(time.Second)
		}
		if cl.dialCount() != 1 {
			t.Errorf("%d dials", cl.dialCount())
		}
	})
	inBubble(t, "one URL", func(t *testing.T) {
		c := newSteeringCluster(t, 3, unjoined(1), mpregtest.NoWait())
		cl := c.client(c.urls(0))
		for range 100 {
			cl.wantCode("remote", mpreg.Unavailable)
			testkit.Pass(time.Second)
		}
		if cl.dialCount() != 1 {
			t.Errorf("%d dials", cl.dialCount())
		}
	})
}

// TestAllNodesCutOff mixes calls that work anywhere with calls that work nowhere. The latter get the node's real error, and
// do not keep the client moving.
func TestCallResumesWithItsNode(t *testing.T) {
	const outage = 6 * time.Second
	for range 12 { // the node reads its connections in a random order
		synctest.Test(t, func(t *testing.T) {
			c := mpregtest.NewCluster(t, 3, mpregtest.Latency(time.Millisecond))
			c.Node(1).Server().MustRegister("pay", func() {})
			c.WaitConverged()
			client := c.Client().With(mpreg.Timeout(time.Minute))
			testkit.Must(t, failureOf(client.Call(t.Context(), "pay")))
			c.Node(0).Freeze()
			time.AfterFunc(outage, c.Node(0).Thaw)
			start := time.Now()
			testkit.Must(t, failureOf(client.Call(t.Context(), "pay")))
			if late := time.Since(start) - outage; late > 2*time.Second { // of fake time
				t.Errorf("the call ended %v after its node was back", late)
			}
			testkit.Pass(outage)
		})
	}
}

func TestAllNodesCutOff(t *testing.T) {
	for _, urls := range []string{"ws://node-0,ws://node-1,ws://node-2", balancerURL} {
		inBubble(t, urls, func(t *testing.T) {
			c := newSteeringCluster(t, 3, unjoined(3), mpregtest.NoWait())
			testkit.Pass(toNotice)
			cl := c.client(urls)
			var nodes []int
			for range 100 {
				cl.mustCall("work", 0)
				cl.wantCode("missing", mpreg.Unavailable)
				testkit.Pass(3 * time.Second)
				nodes = append(nodes, cl.node())
			}
			if moves := len(slices.Compact(nodes)) - 1; moves > 0 || cl.dialCount() > 60 {
				t.Errorf("%d moves and %d dials", moves, cl.dialCount())
			}
		})
	}
}

// pause freezes the first node repeatedly, too briefly for anyone to give up on it.
func (c *steeringCluster) pause(times int) {
	for range times {
		c.Node(0).Freeze()
		testkit.Pass(2 * time.Second)
		c.Node(0).Thaw()
		testkit.Pass(time.Second)
	}
}

func TestClientLeavesNodeThatKeepsPausing(t *testing.T) {
	testkit.Slow(t)
	for _, size := range []int{3, 20} {
		synctest.Test(t, func(t *testing.T) {
			c := newSteeringCluster(t, size)
			cl, bystander := c.client(c.urls(0, 1, 2)), c.client(c.urls(1, 2))
			cl.mustCall("work", 0)
			bystander.mustCall("work", 0)
			c.pause(1)
			testkit.Pass(2 * time.Minute)
			if cl.node() != 0 {
				t.Error("the client has moved after one pause")
			}
			c.pause(2)
			late := c.client(c.urls(0, 1, 2))
			late.mustCall("work", 0)
			c.pause(5)
			if cl.node() == 0 || late.node() == 0 || bystander.node() != 1 {
				t.Errorf("with %d nodes, the clients are on %d, %d and %d", size, cl.node(), late.node(), bystander.node())
			}
		})
	}
}
