package balancer

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

// threeShards returns a node that has one shard of f, and knows where two others are.
func threeShards(t *testing.T) *enginetest.Env {
	env := enginetest.NewEnv(t)
	enginetest.Register(t, env, "f", func() {}, "shard=2")
	enginetest.AddMember(t, env, "m", wire.Offer{Name: "f", Locs: []string{"shard=3", "ssd"}}, wire.Offer{Name: "f", Locs: []string{"shard=1"}})
	return env
}

func findShards(ctx context.Context, t *testing.T, env *enginetest.Env, r *wire.Request) ([]string, []wire.LeftOut, *rpcerr.Error) {
	return newPicker(env).FindShards(ctx, r, &r.Commands[0], &enginetest.NewJob(t, env, r).Waits)
}

func TestFindShards(t *testing.T) {
	env := threeShards(t)
	for _, row := range []struct {
		node       string
		locs, each []string
		want       []string
	}{
		{"", nil, []string{"shard=*"}, []string{"shard=1", "shard=2", "shard=3"}},
		{"", nil, []string{"shard=3", "shard=*", "shard=9"}, []string{"shard=3", "shard=1", "shard=2", "shard=9"}},
		{"", []string{"ssd"}, []string{"shard=*"}, []string{"shard=3"}},
		{"self", nil, []string{"shard=*"}, []string{"shard=2"}},
	} {
		r := enginetest.Request(enginetest.AtEach("a", "f", row.each...))
		r.Node = row.node
		r.Commands[0].Locs = row.locs
		if got, leftOut, err := findShards(t.Context(), t, env, r); err != nil || leftOut != nil || !slices.Equal(got, row.want) {
			t.Errorf("%+v: got %q, left out %v, %v", row, got, leftOut, err)
		}
	}
}

func TestRequireShards(t *testing.T) {
	env := threeShards(t)
	for _, row := range []struct {
		each     []string
		required int
		ok       bool
	}{
		{[]string{"shard=*"}, 2, true},
		{[]string{"shard=*"}, 3, true},
		{[]string{"shard=*"}, 4, false},
		{[]string{"shard=1"}, 1, true},
		{[]string{"shard=1", "shard=1"}, 2, false},
		{[]string{"shard=1", "shard=9"}, 1, false},
		{[]string{"shard=*", "zone=*"}, 1, false},
	} {
		r := enginetest.Request(enginetest.AtEach("a", "f", row.each...))
		r.Commands[0].Options.RequireShards = row.required
		_, _, err := findShards(t.Context(), t, env, r)
		switch {
		case (err == nil) != row.ok:
			t.Errorf("%+v: got %v", row, err)
		case err != nil && (err.Code != rpcerr.Unavailable || err.Details[rpcerr.DetailRequiredShards] != int64(row.required)):
			t.Errorf("%+v: got %v with %v", row, err, err.Details)
		}
	}
}

func TestPatternWithoutMatch(t *testing.T) {
	env := threeShards(t)
	r := enginetest.Request(enginetest.AtEach("a", "f", "zone=*", "shard=1"))
	r.Commands[0].Options.RequireShards = 1
	_, _, err := findShards(t.Context(), t, env, r)
	testkit.WantError(t, "call", err, rpcerr.Unavailable, rpcerr.ExecutedNo)

	r.Commands[0].Options.RequireShards = 0
	r.Commands[0].Options.Optional = new(wire.Optional)
	shards, leftOut, err := findShards(t.Context(), t, env, r)
	if err != nil || !slices.Equal(shards, []string{"shard=1"}) || len(leftOut) != 1 || leftOut[0].Loc != "zone=*" {
		t.Errorf("optional: got %q, left out %v, %v", shards, leftOut, err)
	}
}

func TestFanOutWaitsForRequiredShards(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := threeShards(t)
		r := enginetest.Request(enginetest.AtEach("a", "f", "shard=*"))
		r.WaitForRoute = true
		r.Commands[0].Options.RequireShards = 4
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, _, err := findShards(ctx, t, env, r)
		testkit.WantError(t, "call", err, rpcerr.DeadlineExceeded, rpcerr.ExecutedNo)
		if ctx.Err() != nil {
			t.Error("the wait left no time for a response")
		}

		time.AfterFunc(time.Minute, func() { enginetest.Register(t, env, "f", func() {}, "shard=4") })
		if shards, _, err := findShards(t.Context(), t, env, r); err != nil || len(shards) != 4 {
			t.Errorf("got %q, %v; want 4 shards", shards, err)
		}
	})
}

func TestShardOfRestartingWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := threeShards(t)
		restart := func() {
			env.Offers.Registry.Update(func(tx *registry.Tx) {
				tx.SetRestart(&registry.Restart{Since: time.Now(), Offers: map[string][][]string{"f": {{"shard=4", "zone=a"}}}})
			})
		}
		find := func(pattern string) ([]string, []wire.LeftOut, *rpcerr.Error) {
			return findShards(t.Context(), t, env, enginetest.Request(enginetest.AtEach("a", "f", pattern)))
		}
		restart()
		if got, leftOut, err := find("shard=*"); len(got) != 3 || len(leftOut) != 1 || leftOut[0].Loc != "shard=4" {
			t.Errorf("with other shards: got %q, left out %v, %v", got, leftOut, err)
		}
		for _, pattern := range []string{"rack=*", "zone=*"} {
			if got, leftOut, err := find(pattern); len(got) != 0 || len(leftOut) == 0 {
				t.Errorf("%s: got %q, left out %v, %v", pattern, got, leftOut, err)
			}
		}

		restart()
		time.AfterFunc(maxRestartWait/2, func() { enginetest.Register(t, env, "f", func() {}, "shard=4", "zone=a") })
		if got, leftOut, err := find("zone=*"); !slices.Equal(got, []string{"zone=a"}) || leftOut != nil {
			t.Errorf("after waiting: got %q, left out %v, %v", got, leftOut, err)
		}
	})
}
