package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// restart stops a node and returns its successor, which knows no other node yet.
func restart(t *testing.T, node *mpregtest.Node) *mpreg.Server {
	t.Helper()
	testkit.Must(t, node.Stop())
	node.Restart()
	return node.Server()
}

// untilReady returns the simulated time that a node takes to pass its readiness probe.
func untilReady(t *testing.T, s *mpreg.Server) time.Duration {
	t.Helper()
	start := time.Now()
	for !s.Status().Ready {
		if time.Since(start) > time.Minute {
			t.Fatalf("%s did not become ready", s.Name())
		}
		testkit.Pass(5 * time.Millisecond)
	}
	return time.Since(start)
}

func TestJoiningNodeWaitsForCatalogs(t *testing.T) {
	const nodes = 6
	count := func(ctx context.Context, c *mpreg.Client) (n int, _ error) {
		for _, err := range c.CallAll(ctx, "one") {
			if err != nil {
				return n, err
			}
			n++
		}
		return n, nil
	}
	for name, test := range map[string]struct {
		call func(context.Context, *mpreg.Client) (int, error)
		want int
	}{
		"call": {func(ctx context.Context, c *mpreg.Client) (int, error) { return mpreg.Call[int](ctx, c, "one") }, 1},
		"pinned": {func(ctx context.Context, c *mpreg.Client) (int, error) {
			return mpreg.Call[int](ctx, c.With(mpreg.OnNode("node-4")), "one")
		}, 1},
		"optional": {func(ctx context.Context, c *mpreg.Client) (int, error) {
			r := mpreg.NewRequest()
			one := r.Add("one").Optional(time.Minute, -1)
			response, err := c.Do(ctx, r)
			if err != nil {
				return 0, err
			}
			return mpreg.Get[int](response, one)
		}, 1},
		"describe": {func(ctx context.Context, c *mpreg.Client) (int, error) {
			list, err := mpreg.Call[[]mpreg.Description](ctx, c, "mpreg.describe", "one")
			return len(list), err
		}, 1},
		"CallAll": {count, nodes - 1},
		"AllLocs": {func(ctx context.Context, c *mpreg.Client) (int, error) { return count(ctx, c.With(mpreg.AllLocs())) }, nodes - 1},
	} {
		inBubble(t, name, func(t *testing.T) {
			c := mpregtest.NewCluster(t, nodes, mpregtest.Seeds(2), mpregtest.Latency(50*time.Millisecond),
				onRemoteNodes("one", func() int { return 1 }))
			if got, err := test.call(t.Context(), restart(t, c.Node(0)).Client()); got != test.want || err != nil {
				t.Errorf("got %d, %v, want %d", got, err, test.want)
			}
		})
	}
}

func TestUnknownFunctionAtJoiningNode(t *testing.T) {
	call := func(t *testing.T, client *mpreg.Client, want mpreg.Code, within time.Duration) {
		t.Helper()
		start := time.Now()
		_, err := client.Call(t.Context(), "unknown")
		if took := time.Since(start); !errors.Is(err, want) || nodetest.AsError(t, err).Executed != mpreg.ExecutedNo || took > within {
			t.Errorf("got %v after %v, want %v within %v", err, took, want, within)
		}
	}
	const latency = 20 * time.Millisecond
	inBubble(t, "seed is up", func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2, mpregtest.Latency(latency))
		call(t, restart(t, c.Node(0)).Client(), mpreg.Unavailable, time.Second)
		call(t, c.Node(0).Server().Client(), mpreg.Unavailable, 0)
	})
	inBubble(t, "seed is down", func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2, mpregtest.Latency(latency))
		c.Node(1).Kill()
		call(t, restart(t, c.Node(0)).Client(), mpreg.Unavailable, 5*latency)
		testkit.Pass(time.Second)
		call(t, c.Node(0).Server().Client(), mpreg.Unavailable, 0)
	})
	inBubble(t, "deadline comes first", func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2, mpregtest.Latency(latency))
		call(t, restart(t, c.Node(0)).Client().With(mpreg.Timeout(latency)), mpreg.DeadlineExceeded, latency)
	})
}

func TestReadyNodeAndPeersKnowEachOther(t *testing.T) {
	testkit.Large(t)
	for _, nodes := range []int{3, 24} {
		for _, unreachable := range []bool{false, true} {
			inBubble(t, fmt.Sprintf("%d nodes, unreachable %t", nodes, unreachable), func(t *testing.T) {
				c := mpregtest.NewCluster(t, nodes, mpregtest.Seeds(2), mpregtest.Latency(100*time.Millisecond),
					mpregtest.Config(func(i int, cfg *mpreg.Config) { cfg.Unreachable = unreachable && i == 2 }),
					mpregtest.Setup(func(_ int, s *mpreg.Server) error { return s.Register("f", func() {}) }))
				untilReady(t, restart(t, c.Node(2)))
				for _, node := range c.Nodes() {
					providers := 0
					for _, m := range node.Server().Members() {
						if m.State == mpreg.MemberAlive && len(m.Functions) == 1 {
							providers++
						}
					}
					if providers != nodes {
						t.Errorf("%s knows %d providers, want %d", node.Name(), providers, nodes)
					}
				}
			})
		}
	}
}

func TestFrozenPeerDelaysReadinessBriefly(t *testing.T) {
	testkit.Slow(t)
	for _, frozen := range []int{0, 3} { // a seed, and another node
		inBubble(t, fmt.Sprint("node ", frozen), func(t *testing.T) {
			c := mpregtest.NewCluster(t, 4, mpregtest.Seeds(2), mpregtest.Latency(10*time.Millisecond))
			testkit.Must(t, c.Node(2).Stop())
			c.Node(frozen).Freeze()
			c.Node(2).Restart()
			if took := untilReady(t, c.Node(2).Server()); took > 5*time.Second {
				t.Errorf("ready after %v of simulated time", took)
			}
		})
	}
}

// TestNodesJoinTogether restarts two nodes at once, which are also each other's seeds.
func TestNodesJoinTogether(t *testing.T) {
	testkit.Slow(t)
	const nodes = 8
	for trial := range 10 { // the order of their connections varies
		inBubble(t, fmt.Sprint(trial), func(t *testing.T) {
			c := mpregtest.NewCluster(t, nodes, mpregtest.Seeds(3), mpregtest.Latency(10*time.Millisecond))
			c.Node(nodes-1).Server().MustRegister("f", func() {})
			testkit.Must(t, errors.Join(c.Node(0).Stop(), c.Node(1).Stop()))
			c.Node(0).Restart()
			c.Node(1).Restart()
			var calls sync.WaitGroup
			for _, node := range c.Nodes()[:2] {
				calls.Go(func() {
					if _, err := node.Server().Client().Call(t.Context(), "f"); err != nil {
						t.Error(err)
					}
				})
			}
			calls.Wait()
		})
	}
}

// TestRestartWhileSeedIsDown leaves it to the other nodes to find the restarted one.
func TestRestartWhileSeedIsDown(t *testing.T) {
	inBubble(t, "eight nodes", func(t *testing.T) {
		c := mpregtest.NewCluster(t, 8, mpregtest.Seeds(1), mpregtest.Latency(time.Millisecond))
		c.Node(0).Kill()
		var total time.Duration
		for _, node := range c.Nodes()[1:] {
			start := time.Now()
			restart(t, node)
			c.WaitConverged()
			total += time.Since(start)
		}
		if total > 35*time.Second { // about one dial per second in the whole cluster
			t.Errorf("seven restarts took %v of simulated time", total)
		}
	})
}
