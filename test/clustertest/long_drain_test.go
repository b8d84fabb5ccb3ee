package clustertest_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestDrainOutlastsAllPeers restarts every other node while one is still finishing a request, which then needs the last of them.
func TestDrainOutlastsAllPeers(t *testing.T) {
	for _, nodes := range []int{3, 6} {
		inBubble(t, fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			slow, gate := nodes-1, make(chan struct{})
			c := mpregtest.NewCluster(t, nodes, mpregtest.Seeds(2), mpregtest.Latency(10*time.Millisecond),
				mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.DrainTimeout = time.Hour }),
				mpregtest.Setup(func(i int, s *mpreg.Server) error {
					if i == slow {
						return s.Register("train", func() int { <-gate; return 1 })
					}
					return s.Register("save", func(int) {}, s.Name())
				}))
			r := mpreg.NewRequest()
			r.Add("save", r.Add("train")).At(c.Node(slow - 1).Name())
			done := testkit.Later(func() (*mpreg.Response, error) { return c.Node(slow).Server().Client().Do(t.Context(), r) })
			testkit.Pass(time.Second)
			stopped := testkit.Later(func() (any, error) { return nil, c.Node(slow).Stop() })
			for _, node := range c.Nodes()[:slow] {
				untilReady(t, restart(t, node))
			}
			close(gate)
			testkit.Must(t, (<-done).Err)
			testkit.Must(t, (<-stopped).Err)
		})
	}
}

func TestCallAllOfDrainingFunctionIncludesItsNode(t *testing.T) {
	for name, options := range map[string][]mpreg.CallOption{"nodes": nil, "registrations": {mpreg.AllLocs()}} {
		inBubble(t, name, func(t *testing.T) {
			c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(_ int, s *mpreg.Server) error { return s.Register("part", func() {}) }))
			s := c.Node(0).Server()
			s.MustRegister("count", func(ctx context.Context) (n int, _ error) {
				testkit.Pass(2 * time.Second)
				for _, client := range []*mpreg.Client{mpreg.FromContext(ctx), s.Client()} {
					for _, err := range client.With(options...).CallAll(ctx, "part") {
						if err != nil {
							return n, err
						}
						n++
					}
				}
				return n, nil
			})
			done := testkit.Later(func() (int, error) { return mpreg.Call[int](t.Context(), s.Client(), "count") })
			testkit.Pass(time.Second)
			testkit.Must(t, c.Node(0).Stop())
			if got := <-done; got.Value != 2*3 || got.Err != nil {
				t.Errorf("got %d replies, %v", got.Value, got.Err)
			}
		})
	}
}

// TestWildcardDuringLongDrain drains a node without shards for longer than gossip remembers a node that has left.
func TestWildcardDuringLongDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		finish := make(chan struct{})
		c := mpregtest.NewCluster(t, 3, mpregtest.Seeds(2),
			mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.DrainTimeout = time.Hour }),
			mpregtest.Setup(func(i int, s *mpreg.Server) error {
				if i == 2 {
					return s.Register("train", func() { <-finish })
				}
				return s.Register("search", func() int { return i }, fmt.Sprint("shard=", i))
			}))
		draining := c.Node(2).Server().ID()
		trained := testkit.Later(func() (mpreg.Value, error) { return c.Node(0).Client().Call(t.Context(), "train") })
		testkit.Pass(time.Second)
		stopped := testkit.Later(func() (any, error) { return nil, c.Node(2).Stop() })

		for minute := 1; minute <= 12; minute++ {
			testkit.Pass(time.Minute)
			for i := range 2 {
				r := mpreg.NewRequest()
				shards := r.Add("search").AtEach("shard=*").RequireShards(1)
				response, err := c.Node(i).Server().Client().Do(t.Context(), r)
				if err != nil {
					t.Errorf("node %d, in minute %d of the drain: %v", i, minute, err)
				} else if got, err := mpreg.Get[[]int](response, shards); err != nil || !slices.Equal(got, []int{0, 1}) {
					t.Errorf("node %d, in minute %d of the drain: got %v, %v", i, minute, got, err)
				}
			}
		}
		close(finish)
		testkit.Must(t, (<-trained).Err)
		testkit.Must(t, (<-stopped).Err)
		testkit.Pass(5 * time.Second)
		if state := nodetest.StateAt(c.Node(0).Server(), draining); state != "" {
			t.Errorf("after it has stopped, the node is still listed as %s", state)
		}
	})
}
