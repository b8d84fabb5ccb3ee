package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// wantMissing checks the missing shards of a wildcard on each of the given nodes. Each error must contain reason.
func wantMissing(t *testing.T, nodes []*mpregtest.Node, missing, reason string, at ...string) {
	t.Helper()
	for _, n := range nodes {
		r := mpreg.NewRequest()
		all := r.Add("shard").At(at...).AtEach("s=*").Optional(0, "")
		resp, err := n.Server().Client().Do(t.Context(), r)
		testkit.Must(t, err)
		if got := strings.Join(resp.Missing(all), " "); got != missing {
			t.Errorf("%s: missing %q, want %q", n.Name(), got, missing)
		}
		for _, out := range resp.LeftOut {
			if !strings.Contains(out.Err.Error(), reason) {
				t.Errorf("%s: got %v, want %q", n.Name(), out.Err, reason)
			}
		}
	}
}

// requireShards runs a wildcard that requires n shards through a node.
func requireShards(t *testing.T, node *mpregtest.Node, n int) error {
	r := mpreg.NewRequest()
	r.Add("shard").AtEach("s=*").RequireShards(n)
	_, err := node.Server().Client().Do(t.Context(), r)
	return err
}

func stopNode(t *testing.T, c *mpregtest.Cluster, i int) {
	t.Helper()
	testkit.Must(t, c.Node(i).Stop())
	c.WaitConverged()
}

func restartNode(t *testing.T, c *mpregtest.Cluster, i int) {
	t.Helper()
	testkit.Must(t, c.Node(i).Stop())
	c.Node(i).Restart()
	c.WaitConverged()
}

// shardWorker registers a worker with one shard on a node. It cannot run calls.
func shardWorker(t *testing.T, c *mpregtest.Cluster, node int, shard string) testkit.Worker {
	t.Helper()
	w := testkit.DialWorker(t, c.Node(node).URL(), websocket.Dialer{NetDialContext: c.Dial})
	w.Register(fmt.Sprintf(`{"fun":"shard","locs":[%q]}`, shard))
	c.WaitConverged()
	return w
}

func sayGoodbye(w testkit.Worker, fields string) {
	w.Exchange(`{"what":"GOODBYE"`+fields+`}`, `{"role":"server-response","u":"h","r":"GONE","error":null}`)
}

func TestStoppedShardIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := shardedBy(t, []string{"s=0"}, []string{"s=1"}, []string{"s=1", "s=2", "s=3"})
		others := c.Nodes()[:2]
		stopNode(t, c, 2)
		wantMissing(t, others, "s=2 s=3", "has stopped")
		testkit.Must(t, requireShards(t, c.Node(0), 2))
		if e := nodetest.AsError(t, requireShards(t, c.Node(0), 3)); e.Code != mpreg.Unavailable || !strings.Contains(e.Message, "s=2") {
			t.Errorf("with too few shards: %v", e)
		}

		testkit.Must(t, c.Node(1).Server().Register("shard", ownShard, "s=2"))
		c.WaitConverged()
		wantMissing(t, others, "s=3", "has stopped")
		c.Node(1).Server().Unregister("shard")
		c.WaitConverged()
		wantMissing(t, others, "s=3", "has stopped")

		testkit.Pass(9 * time.Minute)
		wantMissing(t, others, "s=3", "has stopped")
		testkit.Pass(time.Minute)
		wantMissing(t, others, "", "")
	})
}

// The withdrawal must reach nodes that have no connection to the provider, even if they have to pull its catalog.
func TestShardWithdrawnJustBeforeStop(t *testing.T) {
	testkit.Large(t)
	for name, withdraw := range map[string]func(*mpreg.Server) error{
		"unregistered": func(s *mpreg.Server) error {
			s.Unregister("shard")
			return nil
		},
		"resources": func(s *mpreg.Server) error { return s.SetResources() },
		"large change": func(s *mpreg.Server) error {
			s.Unregister("shard")
			return s.Register("documented", mpreg.Func(ownShard, mpreg.Doc(strings.Repeat("x", 8<<10))))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const last = 19
				c := mpregtest.NewCluster(t, last+1, mpregtest.Latency(20*time.Millisecond), mpregtest.Setup(func(i int, s *mpreg.Server) error {
					s.MustRegister("shard", ownShard)
					return s.SetResources(fmt.Sprint("s=", i/last))
				}))
				testkit.Must(t, withdraw(c.Node(last).Server()))
				stopNode(t, c, last)
				wantMissing(t, c.Nodes()[:last], "", "")
			})
		})
	}
}

func TestShardOfExitedWorker(t *testing.T) {
	const named = `,"offers":[{"fun":"shard"}]`
	for name, row := range map[string]struct {
		exit    func(testkit.Worker)
		missing string
	}{
		"crash":      {func(w testkit.Worker) { _ = w.Conn.Close() }, "s=w"},
		"clean exit": {func(w testkit.Worker) { sayGoodbye(w, "") }, "s=w"},
		"named exit": {func(w testkit.Worker) { sayGoodbye(w, named+`,"exiting":true`) }, "s=w"},
		"withdrawal": {func(w testkit.Worker) { sayGoodbye(w, named) }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := shardedBy(t, []string{"s=0"}, nil, nil, nil, nil)
				w := shardWorker(t, c, 4, "s=w")
				row.exit(w)
				synctest.Wait()
				wantMissing(t, c.Nodes()[4:], row.missing, "has exited") // before the change is announced
				_ = w.Conn.Close()
				c.WaitConverged()
				wantMissing(t, c.Nodes(), row.missing, "has exited")
				if err := requireShards(t, c.Node(0), 1); (err == nil) != (row.missing == "") {
					t.Errorf("with a minimum of 1 shard: got %v, although %q is missing", err, row.missing)
				}

				stopNode(t, c, 4)
				restartNode(t, c, 3)
				wantMissing(t, c.Nodes()[:4], row.missing, "has exited")

				sayGoodbye(shardWorker(t, c, 1, "s=w"), named)
				c.WaitConverged()
				restartNode(t, c, 2)
				wantMissing(t, c.Nodes()[:4], "", "")
			})
		})
	}
}

func TestReplicatedWorkersExitTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 5, mpregtest.Latency(10*time.Millisecond), mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			return s.Register("shard", ownShard, "s=0")
		}))
		for _, w := range []testkit.Worker{shardWorker(t, c, 0, "s=w"), shardWorker(t, c, 4, "s=w")} {
			_ = w.Conn.Close()
		}
		testkit.Pass(time.Second)
		wantMissing(t, c.Nodes(), "s=w", "has exited")
	})
}

// The report outlives every node that saw the provider go, but not its 10 minutes.
func TestMissingShardSurvivesRollingRestart(t *testing.T) {
	testkit.Slow(t)
	for reason, remove := range map[string]func(*mpregtest.Node){
		"has stopped": func(n *mpregtest.Node) { _ = n.Stop() },
		"has died":    (*mpregtest.Node).Kill,
	} {
		t.Run(reason, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := shardedBy(t, []string{"s=0"}, []string{"s=0"}, nil, nil, nil, []string{"s=1"})
				others := c.Nodes()[:5]
				remove(c.Node(5))
				testkit.Pass(5 * time.Minute)
				for i := range others {
					restartNode(t, c, i)
					wantMissing(t, others, "s=1", reason)
					testkit.WantError(t, "a minimum of 1 shard", requireShards(t, c.Node(i), 1), mpreg.Unavailable, mpreg.ExecutedNo)
				}
				testkit.Pass(5*time.Minute + 10*time.Second)
				restartNode(t, c, 0)
				wantMissing(t, others, "", "")
			})
		})
	}
}

// A node that starts later learns which shards of a loss have been retired, and in which zone.
func TestPartlyRetiredLossReachesNewNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		locs := [][]string{{"zone=a", "s=0"}, {"zone=a", "s=0"}, {"zone=a", "s=1", "s=2", "s=3"}}
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			return s.Register("shard", ownShard, locs[i]...)
		}))
		stopNode(t, c, 2)
		for _, retired := range [][]string{{"zone=a", "s=1"}, {"zone=b", "s=2"}} {
			testkit.Must(t, c.Node(0).Server().Register("shard", ownShard, retired...))
			c.WaitConverged()
			c.Node(0).Server().Unregister("shard", retired...)
			c.WaitConverged()
		}
		restartNode(t, c, 1)
		wantMissing(t, c.Nodes()[:2], "s=3", "has stopped")
		wantMissing(t, c.Nodes()[:2], "s=2 s=3", "has stopped", "zone=a")
	})
}

// Each side of a partition reports the other's shards. Afterwards nothing of that may remain.
func TestHealedPartitionLeavesNoReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := shardedBy(t, []string{"s=0"}, []string{"s=1"}, []string{"s=2"}, []string{"s=3"}, []string{"s=4"}, []string{"s=5"})
		c.Partition([]int{0, 1, 2}, []int{3, 4, 5})
		testkit.Pass(time.Minute)
		wantMissing(t, c.Nodes()[:3], "s=3 s=4 s=5", "has died")
		c.Node(5).Server().Unregister("shard")
		c.Heal()
		c.WaitConverged()
		wantMissing(t, c.Nodes(), "", "")
	})
}

// TestShardVanishesAfterMatch removes the middle shard while its call is on its way. Every kind of
// consumer gets the fallback in its place, whether its results are inline or stay on their nodes.
func TestShardVanishesAfterMatch(t *testing.T) {
	const latency = 50 * time.Millisecond
	faults := map[string]func(*mpregtest.Node){
		"stop":   func(n *mpregtest.Node) { _ = n.Stop() },
		"retire": func(n *mpregtest.Node) { n.Server().Unregister("shard") },
	}
	for name, fault := range faults {
		for _, size := range []int{1, 100_000} {
			inBubble(t, fmt.Sprint(name, " ", size), func(t *testing.T) {
				label := func(s string) string { return s[:3] }
				c := mpregtest.NewCluster(t, 4, mpregtest.Latency(latency), mpregtest.Setup(func(i int, s *mpreg.Server) error {
					if i == 0 {
						s.MustRegister("label", label)
						return s.Register("count", func(list []string) int { return len(list) })
					}
					return s.Register("shard", func(ctx context.Context) string { return strings.Repeat(ownShard(ctx), size) }, fmt.Sprint("s=", i))
				}))
				r := mpreg.NewRequest()
				all := r.Add("shard").AtEach("s=*").Optional(0, "n/a")
				r.Add("label", all.Each()).Named("labels")
				r.Add("label", all.Field(1)).Named("second")
				r.Add("count", all).Named("count")
				done := testkit.Later(func() (*mpreg.Response, error) { return c.Node(0).Server().Client().Do(t.Context(), r) })
				testkit.Pass(latency / 2)
				fault(c.Node(2))
				got := <-done
				testkit.Must(t, got.Err)
				resp := got.Value
				summary := fmt.Sprint(resp.Results["labels"], resp.Results["second"], resp.Results["count"], resp.Missing(all), resp.ShardsOf(all))
				if want := `["s=1","n/a","s=3"] "n/a" 3 [s=2] [s=1 s=2 s=3]`; summary != want {
					t.Errorf("got %s, want %s", summary, want)
				}
			})
		}
	}
}

// TestVanishedShardThatWasNeeded checks that a named, required or only shard still fails its request.
func TestVanishedShardThatWasNeeded(t *testing.T) {
	for name, fanOut := range map[string]func(*mpreg.Command){
		"named":    func(c *mpreg.Command) { c.AtEach("s=0", "s=1") },
		"required": func(c *mpreg.Command) { c.AtEach("s=*").RequireShards(1) },
		"only":     func(c *mpreg.Command) { c.AtEach("s=1*").RequireShards(1) },
	} {
		inBubble(t, name, func(t *testing.T) {
			c := shardedBy(t, []string{"s=0"}, []string{"s=1"})
			r := mpreg.NewRequest()
			fanOut(r.Add("shard"))
			c.Node(1).Server().Unregister("shard") // announced only after a millisecond
			if _, err := c.Node(0).Server().Client().Do(t.Context(), r); !errors.Is(err, mpreg.Unavailable) {
				t.Errorf("got %v, want unavailable", err)
			}
		})
	}
}

// TestLoneSurvivorReportsShard freezes one of two nodes, which the other never declares dead.
func TestLoneSurvivorReportsShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := shardedBy(t, []string{"s=0"}, []string{"s=1"})
		c.Node(1).Freeze()
		testkit.Pass(15 * time.Second)
		wantMissing(t, c.Nodes()[:1], "s=1", "unreachable")
	})
}
