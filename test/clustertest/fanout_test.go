package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// shardOf returns the last loc that a call was made for.
func shardOf(ctx context.Context) string {
	locs := mpreg.InfoFromContext(ctx).Locs
	return locs[len(locs)-1]
}

// sharded makes a cluster of which node i has the shards i and i+1 in one offer.
func sharded(t *testing.T, n int, calls *atomic.Int32) *mpregtest.Cluster {
	c := mpregtest.NewCluster(t, n, mpregtest.Setup(func(i int, s *mpreg.Server) error {
		return s.Register("search", func(ctx context.Context, q string) []string {
			calls.Add(1)
			return []string{q + " in " + shardOf(ctx)}
		}, fmt.Sprint("shard=", i), fmt.Sprint("shard=", (i+1)%n), "text")
	}))
	c.WaitConverged()
	return c
}

// TestAtEach: each shard is asked once, and the results come in the order of the locs, also when they go to
// another command.
func TestAtEach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		c := sharded(t, 4, &calls)
		for _, row := range []struct {
			locs []string
			want string
		}{
			{[]string{"shard=2", "shard=0"}, "2 0"},
			{[]string{"shard=*"}, "0 1 2 3"},
			{[]string{"shard=3", "shard=*", "shard=3"}, "3 0 1 2"},
		} {
			calls.Store(0)
			r := mpreg.NewRequest()
			hits := r.Add("search", "go").At("text").AtEach(row.locs...).RequireShards(1)
			r.Return(hits)
			second := r.Add("echo", hits.Field(1, 0))
			all := r.Add("echos", hits, "end")
			resp, err := c.Client().Do(t.Context(), r)
			testkit.Must(t, err)
			got, err := mpreg.Get[[][]string](resp, hits)
			testkit.Must(t, err)
			var want [][]string
			for shard := range strings.FieldsSeq(row.want) {
				want = append(want, []string{"go in shard=" + shard})
			}
			if diff := cmp.Diff(want, got); diff != "" || int(calls.Load()) != len(want) {
				t.Errorf("%v: %d calls (-want +got):\n%s", row.locs, calls.Load(), diff)
			}
			if got, err := mpreg.Get[string](resp, second); got != want[1][0] || err != nil {
				t.Errorf("%v: the second is %q, %v", row.locs, got, err)
			}
			if v := resp.Results["echos"]; v.String() != "["+resp.Results["search"].String()+`,"end"]` || len(resp.Results) != 3 {
				t.Errorf("%v: %v, %v", row.locs, all, resp.Results)
			}
		}
	})
}

// TestAtEachWithoutShard: a shard that no node has fails the request before another one is asked twice, or
// stands as the fallback if the command is optional.
func TestAtEachWithoutShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var calls atomic.Int32
		c := sharded(t, 3, &calls)
		for _, locs := range [][]string{{"shard=0", "shard=9"}, {"part=*"}, {}} {
			r := mpreg.NewRequest()
			if search := r.Add("search", "go").AtEach(locs...); len(locs) == 1 {
				search.RequireShards(1)
			}
			_, err := c.Client().Do(t.Context(), r)
			if e := nodetest.AsError(t, err); e.Code != mpreg.Unavailable && (len(locs) > 0 || e.Code != mpreg.InvalidArgument) {
				t.Errorf("%v: %v", locs, err)
			}
		}
		r := mpreg.NewRequest()
		hits := r.Add("search", "go").AtEach("shard=0", "shard=9", "shard=1").Optional(0, []string{}).Named("hits")
		none := r.Add("search", "go").AtEach("part=*").Optional(0, nil)
		some := r.Add("search", "go").AtEach("part=*", "shard=2").Optional(0, nil).Named("some")
		resp, err := c.Client().Do(t.Context(), r)
		testkit.Must(t, err)
		if got := resp.Results["hits"].String(); got != `[["go in shard=0"],[],["go in shard=1"]]` {
			t.Errorf("got %s, want %s", got, `[["go in shard=0"],[],["go in shard=1"]]`)
		}
		if got := resp.Missing(hits); !slices.Equal(got, []string{"shard=9"}) || !errors.Is(resp.Err(hits), mpreg.Unavailable) {
			t.Errorf("missing %v: %v", got, resp.Err(hits))
		}
		if got := resp.Results["some"].String(); got != `[["go in shard=2"]]` || !slices.Equal(resp.Missing(some), []string{"part=*"}) {
			t.Errorf("some shards: %s, missing %v", got, resp.Missing(some))
		}
		if v, err := resp.Value(none); v.String() != "[]" || err != nil || !errors.Is(resp.Err(none), mpreg.Unavailable) {
			t.Errorf("no shard at all: %s, %v, %v", v, err, resp.Err(none))
		}
	})
}

// TestAtEachLarge: large results are listed, too, wherever they were made.
func TestAtEachLarge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(i int, s *mpreg.Server) error {
			return s.Register("load", func(ctx context.Context) string { return strings.Repeat(shardOf(ctx), 100_000) }, fmt.Sprint(i))
		}))
		c.WaitConverged()
		r := mpreg.NewRequest()
		parts := r.Add("load").AtEach("2", "0", "1")
		joined := r.Add("echo", parts)
		resp, err := c.Client().Do(t.Context(), r)
		testkit.Must(t, err)
		got, err := mpreg.Get[[]string](resp, joined)
		testkit.Must(t, err)
		if len(got) != 3 || got[0] != strings.Repeat("2", 100_000) || got[2] != strings.Repeat("1", 100_000) {
			t.Errorf("%d parts", len(got))
		}
	})
}
