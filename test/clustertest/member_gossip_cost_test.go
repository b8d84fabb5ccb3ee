package clustertest_test

import (
	"flag"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

var gossipNodes = flag.Int("gossip.nodes", 24, "the size of the cluster in TestGossipForLostZone")

// TestGossipForLostZone takes a third of the nodes away. The gossip of the others must not depend on the connections that
// their calls have opened.
func TestGossipForLostZone(t *testing.T) {
	testkit.Large(t)
	for name, fail := range map[string]func(*mpregtest.Node){"silent": (*mpregtest.Node).Freeze, "crashed": (*mpregtest.Node).Kill} {
		t.Run(name, func(t *testing.T) {
			idle, busy := gossipForLostZone(t, fail, false), gossipForLostZone(t, fail, true)
			summary := fmt.Sprintf("each node sent %d bytes in an idle cluster, and %d after calling all others", idle, busy)
			if busy > 2*idle {
				t.Error(summary)
			}
			t.Log(summary)
		})
	}
}

// gossipForLostZone returns the bytes that a remaining node sends in the 20 s after the loss.
func gossipForLostZone(t *testing.T, fail func(*mpregtest.Node), busy bool) (perNode int64) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, *gossipNodes, mpregtest.Seeds(1), mpregtest.Latency(time.Millisecond),
			mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
				return []mpreg.ServerOption{mpreg.WithLogger(slog.New(slog.DiscardHandler))}
			}))
		testkit.Pass(75 * time.Second) // until the surplus connections of the start have closed
		if busy {
			for _, node := range c.Nodes() {
				for _, err := range node.Server().Client().CallAll(t.Context(), "echo", 1) {
					testkit.Must(t, err)
				}
			}
		}
		testkit.Pass(2 * time.Second)
		remaining := c.Nodes()[:*gossipNodes*2/3]
		sent := func() (sum int64) {
			for _, node := range remaining {
				sum += node.Server().Status().GossipBytes.Out
			}
			return sum
		}
		before := sent()
		for _, node := range c.Nodes()[len(remaining):] {
			fail(node)
		}
		testkit.Pass(20 * time.Second)
		perNode = (sent() - before) / int64(len(remaining))
		for _, node := range remaining {
			if got := node.Server().Status().Members; got.Alive != len(remaining) {
				t.Errorf("%s has the members %+v, want %d alive", node.Name(), got, len(remaining))
			}
		}
		for _, node := range c.Nodes() {
			node.Kill() // draining takes long to simulate
		}
	})
	return perNode
}
