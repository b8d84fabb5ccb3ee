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
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// ownShard is a function that returns its shard.
func ownShard(ctx context.Context) string { return mpreg.InfoFromContext(ctx).Shard }

// shardedBy returns a cluster in which node i provides "shard" once per entry of shards[i].
func shardedBy(t *testing.T, shards ...[]string) *mpregtest.Cluster {
	return mpregtest.NewCluster(t, len(shards), mpregtest.Setup(func(i int, s *mpreg.Server) error {
		for _, shard := range shards[i] {
			testkit.Must(t, s.Register("shard", ownShard, shard))
		}
		return nil
	}))
}

// wantShards runs a wildcard fan-out through node 0 and checks its results and its missing shards.
func wantShards(t *testing.T, c *mpregtest.Cluster, want, missing []string, at ...string) {
	t.Helper()
	r := mpreg.NewRequest()
	all := r.Add("shard").At(at...).AtEach("s=*").Optional(0, "")
	resp, err := c.Node(0).Client().Do(t.Context(), r)
	testkit.Must(t, err)
	got, err := mpreg.Get[[]string](resp, all)
	testkit.Must(t, err)
	if !slices.Equal(got, want) || !slices.Equal(resp.ShardsOf(all), want) || !slices.Equal(resp.Missing(all), missing) {
		t.Errorf("results %q from %q, missing %q; want %q, missing %q", got, resp.ShardsOf(all), resp.Missing(all), want, missing)
	}
	if err := resp.Err(all); errors.Is(err, mpreg.Unavailable) != (len(missing) > 0) {
		t.Errorf("Err = %v with missing shards %q", err, missing)
	}
}

// TestMissingShards: a shard is missing from the death of its last provider until it is provided again,
// retired, or its provider is forgotten.
func TestMissingShards(t *testing.T) {
	register := func(t *testing.T, n *mpregtest.Node) { testkit.Must(t, n.Server().Register("shard", ownShard, "s=2")) }
	retire := func(node int) func(*testing.T, *mpregtest.Cluster) {
		return func(t *testing.T, c *mpregtest.Cluster) {
			register(t, c.Node(node))
			c.WaitConverged()
			c.Node(node).Server().Unregister("shard", "s=2")
		}
	}
	for name, row := range map[string]struct {
		then          func(*testing.T, *mpregtest.Cluster)
		want, missing []string
	}{
		"dead":                       {func(*testing.T, *mpregtest.Cluster) {}, []string{"s=0", "s=1"}, []string{"s=2"}},
		"restarted":                  {func(_ *testing.T, c *mpregtest.Cluster) { c.Node(2).Restart() }, []string{"s=0", "s=1", "s=2"}, nil},
		"moved":                      {func(t *testing.T, c *mpregtest.Cluster) { register(t, c.Node(1)) }, []string{"s=0", "s=1", "s=2"}, nil},
		"retired by another node":    {retire(1), []string{"s=0", "s=1"}, nil},
		"retired by the coordinator": {retire(0), []string{"s=0", "s=1"}, nil},
		"forgotten":                  {func(*testing.T, *mpregtest.Cluster) { testkit.Pass(11 * time.Minute) }, []string{"s=0", "s=1"}, nil},
		"the replica dies too":       {func(_ *testing.T, c *mpregtest.Cluster) { c.Node(1).Kill() }, []string{"s=0"}, []string{"s=1", "s=2"}},
		"the replica stops": {
			func(t *testing.T, c *mpregtest.Cluster) { testkit.Must(t, c.Node(1).Stop()) }, []string{"s=0"}, []string{"s=1", "s=2"},
		},
		"the replica unregisters": {
			func(_ *testing.T, c *mpregtest.Cluster) { c.Node(1).Server().Unregister("shard", "s=1") }, []string{"s=0"}, []string{"s=2"},
		},
		"restarted, then stopped": {func(t *testing.T, c *mpregtest.Cluster) {
			c.Node(2).Restart()
			c.WaitConverged()
			testkit.Must(t, c.Node(2).Stop())
		}, []string{"s=0", "s=1"}, []string{"s=2"}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := shardedBy(t, []string{"s=0"}, []string{"s=1"}, []string{"s=1", "s=2", "other"})
				c.Node(2).Kill()
				c.WaitConverged()
				row.then(t, c)
				c.WaitConverged()
				wantShards(t, c, row.want, row.missing)
			})
		})
	}
}

// TestMissingShardInZone: a replica outside the command's locs does not make up for a lost shard, and
// shards may be node resources.
func TestMissingShardInZone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		resources := [][]string{{"zone=a", "s=0"}, {"zone=a", "s=1"}, {"zone=b", "s=0", "s=1"}}
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			return errors.Join(s.SetResources(resources[i]...), s.Register("shard", ownShard))
		}))
		c.Node(1).Kill()
		c.WaitConverged()
		wantShards(t, c, []string{"s=0", "s=1"}, nil)
		wantShards(t, c, []string{"s=0"}, []string{"s=1"}, "zone=a")

		testkit.Must(t, c.Node(2).Server().SetResources("zone=b", "s=0"))
		c.WaitConverged()
		wantShards(t, c, []string{"s=0"}, nil)
		wantShards(t, c, []string{"s=0"}, []string{"s=1"}, "zone=a")
	})
}

func TestRequireShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := shardedBy(t, []string{"s=0"}, []string{"s=1"}, []string{"s=2"})
		run := func(n int, optional bool, opts ...mpreg.CallOption) error {
			r := mpreg.NewRequest()
			if all := r.Add("shard").AtEach("s=*").RequireShards(n); optional {
				all.Optional(0, "")
			}
			_, err := c.Node(0).Client().With(opts...).Do(t.Context(), r)
			return err
		}
		wantIncomplete := func(err error, missing string) {
			t.Helper()
			e := nodetest.AsError(t, err)
			if e.Code != mpreg.Unavailable || e.Executed != mpreg.ExecutedNo || fmt.Sprint(e.Details["missing_shards"]) != missing {
				t.Errorf("got %v with details %v, want missing_shards %s", e, e.Details, missing)
			}
		}
		testkit.Must(t, run(3, false))
		wantIncomplete(run(4, false), "<nil>")

		c.Node(2).Kill()
		c.WaitConverged()
		wantIncomplete(run(1, false), "[s=2]")
		wantIncomplete(run(1, true), "[s=2]")
		for name, missing := range map[string]string{"s=2": "[s=2]", "s=9": "<nil>"} {
			r := mpreg.NewRequest()
			r.Add("shard").AtEach("s=0", name).RequireShards(1).Optional(0, "")
			_, err := c.Node(0).Client().Do(t.Context(), r)
			wantIncomplete(err, missing)
			if places, err := c.Node(0).Client().Explain(t.Context(), r); err != nil || !strings.Contains(places[0].Why, name) {
				t.Errorf("Explain: %v, %v", places, err)
			}
		}
		if e := nodetest.AsError(t, run(3, false, mpreg.WaitForRoute(), mpreg.Timeout(time.Second))); e.Code != mpreg.DeadlineExceeded ||
			e.Executed != mpreg.ExecutedNo {
			t.Errorf("waiting in vain: %v", e)
		}

		waited := testkit.Later(func() (struct{}, error) { return struct{}{}, run(3, false, mpreg.WaitForRoute()) })
		testkit.Pass(time.Second)
		c.Node(2).Restart()
		testkit.Must(t, (<-waited).Err)
	})
}

// TestWildcardOnJoiningNode: at no moment after its start does a node answer with only some of the shards.
func TestWildcardOnJoiningNode(t *testing.T) {
	testkit.Large(t)
	for _, nodes := range []int{3, 20} {
		for delay := time.Duration(0); delay <= 120*time.Millisecond; delay += 15 * time.Millisecond {
			synctest.Test(t, func(t *testing.T) {
				c := mpregtest.NewCluster(t, nodes, mpregtest.Latency(5*time.Millisecond), mpregtest.Seeds(1),
					mpregtest.Setup(func(i int, s *mpreg.Server) error { return s.Register("shard", ownShard, fmt.Sprint("s=", i)) }))
				last := c.Node(nodes - 1)
				last.Kill()
				c.WaitConverged()
				last.Restart()
				testkit.Pass(delay)
				r := mpreg.NewRequest()
				all := r.Add("shard").AtEach("s=*").RequireShards(1)
				resp, err := last.Server().Client().Do(t.Context(), r)
				testkit.Must(t, err)
				if got := resp.ShardsOf(all); len(got) != nodes {
					t.Errorf("%v after its start, a node found %d of %d shards", delay, len(got), nodes)
				}
			})
		}
	}
}

// TestShardIsLastLoc: the shard stays last whatever else adds locs, on the coordinator and elsewhere.
func TestShardIsLastLoc(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		allow := mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
			return []mpreg.ServerOption{mpreg.WithEntryAuthorizer(func(context.Context, *mpreg.Invocation) error { return nil })}
		})
		c := mpregtest.NewCluster(t, 2, allow, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			return s.Register("shard", func(ctx context.Context) string { return ownShard(ctx) + " " + shardOf(ctx) },
				fmt.Sprint("s=", i), fmt.Sprint("s=", i+2), "text", "zone=a")
		}))
		r := mpreg.NewRequest()
		all := r.Add("shard").At("text").AtEach("s=*").RequireShards(1).Prefer("zone=a")
		named := r.Add("shard").At("s=1", "text").AtEach("s=1")
		plain := r.Add("shard").At("s=1")
		resp, err := c.Node(0).Client().Do(t.Context(), r)
		testkit.Must(t, err)
		for cmd, want := range map[*mpreg.Command]string{all: "[s=0 s=0 s=1 s=1 s=2 s=2 s=3 s=3]", named: "[s=1 s=1]"} {
			if got, _ := mpreg.Get[[]string](resp, cmd); fmt.Sprint(got) != want {
				t.Errorf("got %v, want %s", got, want)
			}
		}
		if got, _ := mpreg.Get[string](resp, plain); got[0] != ' ' {
			t.Errorf("a call outside a fan-out has the shard %q", got)
		}
	})
}

// TestLevelsOfFanOut: the calls of AtEach form a level of their own, below the list of their results.
func TestLevelsOfFanOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 1, mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			return s.Register("shard", func(ctx context.Context) string { testkit.Pass(time.Second); return ownShard(ctx) }, "s=0", "s=1")
		}))
		r := mpreg.NewRequest().ReturnIntermediate().IncludeSummary()
		r.Add("echo", r.Add("shard").AtEach("s=*").RequireShards(1).Field(1))
		resp, err := c.Client().Do(t.Context(), r)
		testkit.Must(t, err)
		var got []string
		for _, level := range resp.Levels {
			got = append(got, fmt.Sprint(level.Duration, level.Results))
		}
		want := []string{`1s map[shard[s=0]:"s=0" shard[s=1]:"s=1"]`, `0s map[shard:["s=0","s=1"]]`, `0s map[echo:"s=1"]`}
		if !slices.Equal(got, want) || len(resp.Summary.Levels) != 3 || resp.Summary.ParallelCommands != 2 {
			t.Errorf("levels %q, summary %+v", got, resp.Summary)
		}
	})
}
