package clustertest_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// toSpread is longer than clients take to move to a new node.
const toSpread = 3 * time.Minute

func TestClientsSpreadAfterScaling(t *testing.T) {
	testkit.SkipIfShort(t, "many clients")
	const nodes, clients = 9, 90
	for name, connect := range map[string]func(*steeringCluster) *trackedClient{
		"list":     func(c *steeringCluster) *trackedClient { return c.client(c.urls(rand.Perm(nodes)...)) },
		"balancer": func(c *steeringCluster) *trackedClient { return c.client(balancerURL) },
		"callback": func(c *steeringCluster) *trackedClient {
			urls := strings.Split(c.urls(rand.Perm(nodes)...), ",")
			return c.client("", mpreg.WithPeers(func(context.Context) ([]string, error) { return urls, nil }))
		},
	} {
		inBubble(t, name, func(t *testing.T) {
			c := newSteeringCluster(t, nodes)
			var all []*trackedClient
			for range clients {
				all = append(all, connect(c))
			}
			for _, n := range c.Nodes()[3:] {
				_ = n.Stop()
			}
			stop := c.keepCalling(all)
			before := dialsOf(all)
			for _, n := range c.Nodes()[3:] {
				n.Restart()
			}
			testkit.Pass(30 * time.Second)
			if early := dialsOf(all) - before; early > clients/2 {
				t.Errorf("%d dials within 30 s", early)
			}
			testkit.Pass(toSpread)
			stop()
			if counts := c.counts(all); slices.Max(counts) > 2*clients/nodes || slices.Min(counts) < 2 {
				t.Errorf("clients per node: %v", counts)
			}
			before = dialsOf(all)
			testkit.Pass(toSpread)
			if more := dialsOf(all) - before; more > 0 {
				t.Errorf("%d dials in a steady cluster", more)
			}
		})
	}
}

// TestClientsThatHaveMovedDoNotCount has calls that keep the old connections open.
func TestClientsThatHaveMovedDoNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clients = 30
		c := newSteeringCluster(t, 2)
		_ = c.Node(1).Stop()
		var all []*trackedClient
		var calls sync.WaitGroup
		for range clients {
			cl := c.client(c.urls(0, 1), mpreg.Timeout(time.Hour))
			all = append(all, cl)
			calls.Go(func() {
				if err := cl.call("work", toSpread); err != nil {
					t.Error(err)
				}
			})
		}
		testkit.Pass(time.Second)
		c.Node(1).Restart()
		calls.Wait()
		if counts := c.counts(all); slices.Min(counts) < clients*2/5 {
			t.Errorf("clients per node: %v", counts)
		}
	})
}

func TestClientIsNotDisturbedNeedlessly(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		c := newSteeringCluster(t, 3)
		var direct, fenced []*trackedClient
		for range 10 {
			direct = append(direct, c.client(c.urls(0)))
			cl := c.client(c.urls(0, 1, 2), mpreg.Prefer("zone=none"))
			cl.reaches = func(node int) bool { return node == 0 }
			fenced = append(fenced, cl)
		}
		stop := c.keepCalling(slices.Concat(direct, fenced))
		c.restart(1, 2)
		testkit.Pass(3 * toSpread)
		stop()
		if dialsOf(direct) != len(direct) || dialsOf(fenced) > 3*len(fenced) {
			t.Errorf("%d dials with one URL, and %d with three", dialsOf(direct), dialsOf(fenced))
		}
	})
}

func TestClientReturnsFromReferral(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSteeringCluster(t, 3)
		cl := c.client(c.urls(0))
		stop := c.keepCalling([]*trackedClient{cl})
		defer stop()
		_ = c.Node(0).Stop()
		testkit.Pass(time.Minute)
		c.Node(0).Restart()
		testkit.Pass(toSpread)
		if cl.node() != 0 {
			t.Errorf("the client is on node %d", cl.node())
		}
	})
}
