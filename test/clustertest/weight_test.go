package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

func (r *weightRig) setWeight(node int, weight string) {
	r.t.Helper()
	testkit.Must(r.t, r.Node(node).Server().SetWeight(weight))
	r.WaitConverged()
}

// inZones gives each node the preference for its zone.
func inZones(zones string) mpregtest.Option {
	return mpregtest.Config(func(i int, cfg *mpreg.Config) { cfg.Prefer = []string{"zone=" + zones[i:i+1]} })
}

func TestWeightZeroTakesNodeOutOfRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newWeightRig(t, 2, []string{"0%"})
		// An idle node without history looks faster than one that takes this long.
		r.setFault(func(context.Context, int) error { testkit.Pass(50 * time.Millisecond); return nil })
		for _, node := range r.Nodes() {
			ways := r.waysThrough(node)
			delete(ways, "fan-out over a list") // which is large
			ways["early hedge"] = r.calls(node.Client(mpreg.Hedge(time.Millisecond)), "work", 0)
			for name, way := range ways {
				r.wantShare(name+" through "+node.Name(), r.measure(20, 2, way)[canaryNode], 0)
			}
			pinned := r.calls(node.Client(mpreg.OnNode("node-1")), "work", 0)
			r.wantShare("pinned calls through "+node.Name(), r.measure(5, 1, pinned)[canaryNode], 100)
		}
		var reached []int
		for reply, err := range mpreg.CallAll[int](t.Context(), r.Client(), "work", 0) {
			testkit.Must(t, err)
			reached = append(reached, reply.Value)
		}
		if slices.Sort(reached); !slices.Equal(reached, []int{canaryNode, firstStable}) {
			t.Errorf("CallAll reached the nodes %v, want both replicas", reached)
		}
		testkit.Pass(10 * time.Minute)
		for _, node := range r.Nodes() {
			if status := node.Server().Status(); len(status.Symptoms)+len(status.Ejected) > 0 {
				t.Errorf("%s has the symptoms %v and ejections %v, want none", node.Name(), status.Symptoms, status.Ejected)
			}
		}
	})
}

func TestWeightedNodeServesIfNoOtherCan(t *testing.T) {
	for _, weight := range []string{"0%", "10%"} {
		for name, remove := range map[string]func(*weightRig){
			"unregistered": func(r *weightRig) { r.Node(firstStable).Server().Unregister("work") },
			"stopped":      func(r *weightRig) { testkit.Must(r.t, r.Node(firstStable).Stop()) },
			"killed":       func(r *weightRig) { r.Node(firstStable).Kill() },
			"ejected": func(r *weightRig) {
				r.setFault(func(_ context.Context, node int) error {
					return map[int]error{firstStable: errors.New("broken")}[node]
				})
				for range 30 {
					_ = r.calls(r.Node(gatewayNode).Server().Client(), "work", 0)()
				}
			},
		} {
			inBubble(t, weight+", the other is "+name, func(t *testing.T) {
				r := newWeightRig(t, 2, []string{weight})
				remove(r) // without waiting for gossip, so that the first calls are retried
				r.wantShare("the canary", r.measure(100, 1, r.calls(r.Node(gatewayNode).Client(), "work", 0))[canaryNode], 100)
			})
		}
		inBubble(t, weight+", the other is full", func(t *testing.T) {
			r := newWeightRig(t, 2, []string{weight})
			for _, node := range r.Nodes()[canaryNode:] {
				node.Server().MustRegister("one", mpreg.Func(func() { testkit.Pass(time.Second) }, mpreg.MaxConcurrent(1), mpreg.MaxQueued(-1)))
			}
			r.WaitConverged()
			call := r.calls(r.Node(gatewayNode).Client(), "one")
			first := testkit.Later(func() (any, error) { return nil, call() })
			synctest.Wait()
			testkit.Must(t, call())
			testkit.Must(t, (<-first).Err)
		})
		inBubble(t, weight+", the only provider of a shard", func(t *testing.T) {
			r := newWeightRig(t, 2, []string{weight})
			r.Node(canaryNode).Server().MustRegister("part", func() int { return 1 }, "part=1")
			r.Node(firstStable).Server().MustRegister("part", func() int { return 2 }, "part=2")
			r.WaitConverged()
			request := mpreg.NewRequest()
			parts := request.Add("part").AtEach("part=*").RequireShards(2)
			_, err := r.Client().Do(t.Context(), request.Return(parts))
			testkit.Must(t, err)
		})
	}
}

func TestKeysIgnoreWeights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newWeightRig(t, 3, nil)
		client := r.Client()
		owners := func() (nodes []int) {
			for key := range 60 {
				for _, function := range []string{"work", "owned"} {
					node, err := mpreg.Call[int](t.Context(), client.With(mpreg.Key(key)), function, 0)
					testkit.Must(t, err)
					nodes = append(nodes, node)
				}
			}
			return nodes
		}
		want := owners()
		if !slices.Contains(want, canaryNode) {
			t.Fatal("the canary owns no key")
		}
		for _, weight := range []string{"10%", "0%", "100%"} {
			r.setWeight(canaryNode, weight)
			if got := owners(); !slices.Equal(got, want) {
				t.Errorf("with a weight of %s: got the owners %v, want %v", weight, got, want)
			}
		}
	})
}

func TestWeightChangesWhileRunning(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		r := newWeightRig(t, 2, nil)
		call := r.calls(r.Node(gatewayNode).Client(), "work", 0)
		for i, step := range []struct {
			weight string
			want   float64
		}{{"10%", 10}, {"0%", 0}, {"100%", 100}, {"25%", 25}, {"", 50}} {
			r.setWeight(canaryNode, step.weight)
			r.Node(canaryNode).Server().MustRegister(fmt.Sprint("later", i), func() {}) // a delta, which must keep the weight
			r.WaitConverged()
			r.wantShare("weight "+step.weight, r.measure(weightCalls, 1, call)[canaryNode], step.want)
		}
	})
}

func TestInvalidWeightChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newWeightRig(t, 1, []string{"10%"}).Node(canaryNode).Server()
		if err := server.SetWeight("0.1"); err == nil || !strings.Contains(err.Error(), "such as 10%") {
			t.Errorf("got %v, want an error with an example", err)
		}
		if got := server.Members()[0].Weight; got != "10%" {
			t.Errorf("got the weight %q, want 10%%", got)
		}
	})
}

func TestWeightArrivesWithTheFunctions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newWeightRig(t, 2, []string{"0%"}, mpregtest.Latency(time.Millisecond))
		r.setFault(func(_ context.Context, node int) error {
			if node == canaryNode {
				t.Error("the node got a call while it joined")
			}
			return nil
		})
		client := r.Node(gatewayNode).Client()
		keepCalling(t, time.Millisecond, func(ctx context.Context) { _, _ = client.Call(ctx, "work", 0) })
		testkit.Must(t, r.Node(canaryNode).Stop())
		r.Node(canaryNode).Restart()
		r.WaitConverged()
		testkit.Pass(100 * time.Millisecond)
	})
}

func TestWeightInZones(t *testing.T) {
	testkit.Slow(t)
	for name, test := range map[string]struct {
		zones, weight string // the zones of the gateway, the canary and the others
		want          float64
	}{
		"beside a replica":            {"aaab", "10%", 10},
		"alone in its zone":           {"aabb", "10%", 10},
		"alone in its zone, at 0":     {"aabb", "0%", 0},
		"in another zone":             {"abab", "10%", 0},
		"alone in another zone, at 0": {"abaa", "0%", 0},
		"no provider is in the zone":  {"abbc", "10%", 10},
	} {
		inBubble(t, name, func(t *testing.T) {
			r := newWeightRig(t, 3, []string{test.weight}, inZones(test.zones))
			if test.weight == "0%" { // calls this slow are sometimes sent to other zones
				r.setFault(func(context.Context, int) error { testkit.Pass(50 * time.Millisecond); return nil })
			}
			ways, calls := r.waysThrough(r.Node(gatewayNode)), weightCalls
			if test.want == 0 {
				calls = 300
			}
			for _, way := range []string{"client", "graph, large input", "chain"} {
				r.wantShare(way, r.measure(calls, 1, ways[way])[canaryNode], test.want)
			}
		})
	}
}

// A release that is much faster, perhaps because it skips its work, must not make the others look slow.
func TestFastCanaryKeepsItsShare(t *testing.T) {
	testkit.Slow(t)
	for _, replicas := range []int{2, 4} {
		inBubble(t, fmt.Sprint(replicas, " replicas"), func(t *testing.T) {
			r := newWeightRig(t, replicas, []string{"10%"})
			r.setFault(func(_ context.Context, node int) error {
				if node != canaryNode {
					testkit.Pass(time.Second) // beyond the margin that weights allow for
				}
				return nil
			})
			for _, node := range []int{gatewayNode, canaryNode} { // each for longer than a warm-up
				r.wantShare(r.Node(node).Name(), r.measure(weightCalls, 2, r.calls(r.Node(node).Client(), "work", 0))[canaryNode], 10)
			}
		})
	}
}

// Under load, a forwarded call takes many times as long as a local one.
func TestWeightOutlastsUnequalLatency(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		r := newWeightRig(t, 2, []string{"10%"}, mpregtest.Latency(20*time.Millisecond))
		r.setFault(func(context.Context, int) error { testkit.Pass(time.Millisecond); return nil })
		for _, node := range r.Nodes()[canaryNode:] {
			r.wantShare(node.Name(), r.measure(weightCalls, 8, r.calls(node.Server().Client(), "work", 0))[canaryNode], 10)
		}
	})
}

func TestBrokenCanaryIsEjected(t *testing.T) {
	testkit.Slow(t)
	faults := map[string]func(context.Context) error{
		"fails":        func(context.Context) error { return errors.New("broken") },
		"hangs":        func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
		"is very slow": func(context.Context) error { testkit.Pass(time.Second); return nil },
	}
	for kind, fault := range faults {
		for replicas, entries := range map[int][]int{2: {gatewayNode, canaryNode}, 20: {firstStable}} {
			for _, entry := range entries {
				inBubble(t, fmt.Sprintf("%s, %d replicas, through node %d", kind, replicas, entry), func(t *testing.T) {
					r := newWeightRig(t, replicas, []string{"10%"})
					coordinator := r.Node(entry).Server()
					call := r.calls(coordinator.Client().With(mpreg.Timeout(2*time.Second)), "work", 0)
					paced := func() error { testkit.Pass(10 * time.Millisecond); _ = call(); return nil }
					wantEjected := func(when string, want ...string) {
						if got := coordinator.Status().Ejected; !slices.Equal(got, want) {
							t.Errorf("%s: got the ejections %q, want %q", when, got, want)
						}
					}
					r.measure(500, 1, paced)
					wantEjected("without a fault")
					for _, calls := range []int{300, weightCalls} { // a short fault and a long one
						r.setFault(func(ctx context.Context, node int) error {
							if node == canaryNode {
								return fault(ctx)
							}
							return nil
						})
						if bad := r.measure(calls, 1, paced)[canaryNode] * float64(calls) / 100; bad > 25 {
							t.Errorf("%.0f of %d calls went to the broken canary, want at most 25", bad, calls)
						}
						wantEjected("during the fault", "node-1")
						r.setFault(nil)
						r.measure(2000, 1, paced) // which takes longer than the pause between probes
						wantEjected("after the fault")
					}
					r.wantShare("after the faults", r.measure(weightCalls, 1, call)[canaryNode], 10)
				})
			}
		}
	}
}

func TestWeightsAreShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newWeightRig(t, 3, []string{"12.5%", "0"})
		for _, node := range r.Nodes() {
			client := node.Client()
			members, err := mpreg.Call[[]map[string]any](t.Context(), client, "mpreg.peers")
			testkit.Must(t, err)
			for _, m := range members {
				if want := map[any]any{"node-1": "12.5%", "node-2": "0%"}[m["name"]]; m["weight"] != want {
					t.Errorf("%s lists %s with the weight %v, want %v", node.Name(), m["name"], m["weight"], want)
				}
			}
			request := mpreg.NewRequest()
			request.Add("work", 0)
			request.Add("echo", 0)
			placements, err := client.Explain(t.Context(), request)
			testkit.Must(t, err)
			for i, want := range []string{
				"load balancing across 3 providers; weights: node-1 12.5%, node-2 0%", "built-in function, available on every node",
			} {
				if got := placements[i].Why; got != want {
					t.Errorf("%s explains %q, want %q", node.Name(), got, want)
				}
			}
		}
	})
}
