package clustertest_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

func urls(nodes ...int) (list []string) {
	for _, i := range nodes {
		list = append(list, fmt.Sprint("ws://node-", i))
	}
	return list
}

// departures are the ways in which node 2 gives up its address.
var departures = map[string]func(*mpregtest.Node){
	"crash": (*mpregtest.Node).Kill,
	"stop":  func(n *mpregtest.Node) { _ = n.Stop() },
	"forgotten crash": func(n *mpregtest.Node) {
		n.Kill()
		testkit.Pass(11 * time.Minute)
	},
}

// TestReusedAddress gives the address of node 2 to another cluster with the same ID and no credentials. Nodes 0 and 1 are
// the first cluster, node 3 is the seed of the other, and node 4 never runs.
func TestReusedAddress(t *testing.T) {
	testkit.Slow(t)
	for name, occupant := range map[string]struct {
		name  string
		peers []string
	}{
		"member with the same name":   {"node-2", urls(3)},
		"first node":                  {"other", nil},
		"node whose seed is down":     {"other", urls(4)},
		"first node with a live name": {"node-1", nil},
	} {
		for how, depart := range departures {
			inBubble(t, name+"/"+how, func(t *testing.T) {
				var logs [5]warnings
				reused := false
				c := newUnjoinedCluster(t, 5, func(i int, cfg *mpreg.Config) []mpreg.ServerOption {
					cfg.Peers = nil
					switch {
					case i == 2 && reused:
						cfg.Name, cfg.Peers = occupant.name, occupant.peers
					case i == 2 && occupant.name == "node-1":
						cfg.Name, cfg.Peers = occupant.name, urls(0)
					case i <= 2:
						cfg.Peers = urls(0)
					}
					return []mpreg.ServerOption{logs[i].option()}
				})
				c.Node(4).Kill()
				testkit.Pass(15 * time.Second)
				depart(c.Node(2))
				reused = true
				c.Node(2).Restart()
				testkit.Pass(5 * time.Minute)
				wantCluster(t, c, 0, 1)
				wantOutside(t, c, 2)
				const text = "belongs to another cluster"
				if !logs[2].contain(text) || !logs[0].contain(text) && !logs[1].contain(text) {
					t.Error("the rejection is not logged at both ends")
				}
			})
		}
	}
}

// TestStaleLookup reuses an address that the last lookup of the seeds still returned, as that of a pod may be.
func TestStaleLookup(t *testing.T) {
	inBubble(t, "WithPeers", func(t *testing.T) {
		var reused atomic.Bool
		c := newUnjoinedCluster(t, 4, func(i int, cfg *mpreg.Config) []mpreg.ServerOption {
			cfg.Peers = nil
			if i == 3 || reused.Load() {
				cfg.Peers = urls(3)
				return nil
			}
			return []mpreg.ServerOption{mpreg.WithPeers(func(context.Context) ([]string, error) {
				if reused.Load() {
					return urls(0, 1), nil
				}
				return urls(0, 1, 2), nil
			})}
		})
		testkit.Pass(40 * time.Second)
		wantCluster(t, c, 0, 1, 2)
		reused.Store(true)
		c.Node(2).Kill()
		c.Node(2).Restart()
		testkit.Pass(2 * time.Minute)
		wantCluster(t, c, 0, 1)
		wantCluster(t, c, 2, 3)
	})
}

// TestSuccessorIsFound restarts node 2 at its address while it can reach no seed. Node 3 is the seed that has gone.
func TestSuccessorIsFound(t *testing.T) {
	testkit.Slow(t)
	for name, successor := range map[string]struct {
		name  string
		peers []string
	}{
		"same seeds":  {"renamed", urls(3)},
		"same name":   {"node-2", nil},
		"other seeds": {"node-2", []string{"ws://nowhere"}},
	} {
		for how, depart := range departures {
			inBubble(t, name+"/"+how, func(t *testing.T) {
				var log warnings
				restarted := false
				c := newUnjoinedCluster(t, 4, func(_ int, cfg *mpreg.Config) []mpreg.ServerOption {
					cfg.Peers = urls(3)
					if restarted {
						cfg.Name, cfg.Peers = successor.name, successor.peers
					}
					return []mpreg.ServerOption{log.option()}
				})
				c.WaitConverged()
				c.Node(3).Kill()
				depart(c.Node(2))
				restarted = true
				c.Node(2).Restart()
				testkit.Pass(5 * time.Minute)
				wantCluster(t, c, 0, 1, 2)
				if log.contain("another cluster") {
					t.Error("the restart has caused a warning")
				}
			})
		}
	}
}

// TestLongPartitionOfReplacedNodes heals a partition after the seed and every founder have gone, and the sides have
// forgotten each other.
func TestLongPartitionOfReplacedNodes(t *testing.T) {
	inBubble(t, "no seed is left", func(t *testing.T) {
		generation := 0
		c := newUnjoinedCluster(t, 5, func(i int, cfg *mpreg.Config) []mpreg.ServerOption {
			cfg.Name, cfg.Peers = fmt.Sprint(i, "-", generation), urls(4)
			if generation > 0 {
				cfg.Peers = urls(i ^ 1) // the other node of its side
			}
			return nil
		})
		c.WaitConverged()
		for i := range 4 {
			generation++
			testkit.Pass(time.Second)
			testkit.Must(t, c.Node(i).Stop())
			c.Node(i).Restart()
			c.WaitConverged()
		}
		c.Node(4).Kill()
		c.Partition([]int{0, 1}, []int{2, 3})
		testkit.Pass(30 * time.Minute)
		wantCluster(t, c, 0, 1)
		c.Heal()
		testkit.Pass(5 * time.Minute)
		wantCluster(t, c, 0, 1, 2, 3)
	})
}

// TestHalvesThatStartedApart have nothing in common but their seeds.
func TestHalvesThatStartedApart(t *testing.T) {
	for _, kind := range []string{"Peers", "WithPeers"} {
		inBubble(t, kind, func(t *testing.T) {
			c := newUnjoinedCluster(t, 4, func(_ int, cfg *mpreg.Config) []mpreg.ServerOption {
				if kind == "Peers" {
					return nil
				}
				cfg.Peers = nil
				return []mpreg.ServerOption{mpreg.WithPeers(func(context.Context) ([]string, error) { return urls(0, 1, 2, 3), nil })}
			})
			for _, n := range c.Nodes() {
				n.Kill()
			}
			c.Partition([]int{0, 1}, []int{2, 3})
			for _, n := range c.Nodes() {
				n.Restart()
			}
			testkit.Pass(100 * time.Second)
			wantCluster(t, c, 0, 1)
			c.Heal()
			testkit.Pass(3 * time.Minute)
			wantCluster(t, c, 0, 1, 2, 3)
		})
	}
}
