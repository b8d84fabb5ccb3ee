package invoke

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/engine/report"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

func newRunner(env *enginetest.Env) *Runner {
	return NewRunner(env.Env, env.Offers, env.Cluster.Departures, nil, nil)
}

// run calls the function of cmd on a goroutine of its own, with more locs if there are any.
func run(t *testing.T, r *Runner, cmd wire.Command, locs ...string) (v codec.Value, err error) {
	j := enginetest.NewJob(t, &enginetest.Env{Env: r.env}, enginetest.Request(cmd))
	spec := &Spec{Job: j, Request: new(report.Request), Report: new(report.Command), Command: &cmd}
	spec.Request.Init(j, &report.Directory{Offers: r.offers})
	spec.Report.Init(spec.Request, 0, &cmd, false)
	var c Call
	c.Init(t.Context(), r, new(Scope), spec, new(job.Inputs))
	offer, _ := r.offers.Match(cmd.Function, cmd.Locs)
	calls := 0
	var running sync.WaitGroup
	running.Go(func() {
		c.Run(Attempt{Offer: offer, Locs: slices.Concat(cmd.Locs, locs)}, func(result codec.Value, failure error) time.Duration {
			calls++
			v = result
			err = failure
			return time.Millisecond
		})
	})
	running.Wait()
	if left := r.inspectRunning(); calls != 1 || len(left) > 0 {
		t.Errorf("done was called %d times, and %d calls still run", calls, len(left))
	}
	return v, err
}

func TestHooksRunInOrder(t *testing.T) {
	hooks := []string{"entry", "authorizer", "interceptor", "function"}
	for failing, want := range []struct {
		code     rpcerr.Code
		executed rpcerr.Executed
	}{
		{rpcerr.PermissionDenied, rpcerr.ExecutedNo},
		{rpcerr.PermissionDenied, rpcerr.ExecutedNo},
		{rpcerr.Failed, rpcerr.ExecutedNo},
		{rpcerr.Failed, rpcerr.ExecutedYes},
	} {
		env := enginetest.NewEnv(t)
		var called []string
		visit := func(name string) error {
			called = append(called, name)
			if name == hooks[failing] {
				return errors.New("no")
			}
			return nil
		}
		env.Node.Options.AuthorizeEntry = func(_ context.Context, inv *hook.Invocation) error {
			if want := []string{"eu", "gpu"}; !slices.Equal(inv.OfferLocs, want) {
				t.Errorf("the authorizer sees %q, want %q", inv.OfferLocs, want)
			}
			return visit("entry")
		}
		env.Node.Options.Authorize = func(context.Context, *hook.Invocation) error { return visit("authorizer") }
		env.Node.Options.Invoker = func(ctx context.Context, inv *hook.Invocation) (codec.Value, error) {
			if err := visit("interceptor"); err != nil {
				return codec.Value{}, err
			}
			return Function(ctx, inv)
		}
		if err := env.Offers.SetResources([]string{"gpu"}); err != nil {
			t.Fatal(err)
		}
		enginetest.Register(t, env, "f", func() error { return visit("function") }, "eu")
		_, err := run(t, newRunner(env), enginetest.Command("a", "f"))
		testkit.WantError(t, "call", err, want.code, want.executed)
		if !slices.Equal(called, hooks[:failing+1]) {
			t.Errorf("called %q, want %q", called, hooks[:failing+1])
		}
	}
}

func TestRunEndsAfterPanicAndGoexit(t *testing.T) {
	env := enginetest.NewEnv(t)
	enginetest.Register(t, env, "exits", runtime.Goexit)
	enginetest.Register(t, env, "panics", func() { panic("boom") })
	for _, function := range []string{"exits", "panics"} {
		_, err := run(t, newRunner(env), enginetest.Command("a", function))
		testkit.WantError(t, "call", err, rpcerr.Internal, rpcerr.ExecutedYes)
	}
}

func TestShardStaysLastOfPreferredLocs(t *testing.T) {
	env := enginetest.NewEnv(t)
	runner := newRunner(env)
	enginetest.Register(t, env, "f", func(ctx context.Context) []any {
		info, _ := InfoFromContext(ctx)
		return []any{info.Shard, info.Locs, runner.Activity()[0].Running}
	}, "shard=1", "zone=a")
	v, err := run(t, runner, wire.Command{Name: "a", Function: "f", Locs: []string{"shard=1"}, Sharded: true}, "zone=a")
	if want := `["shard=1",["zone=a","shard=1"],1]`; err != nil || v.String() != want {
		t.Errorf("got %v, %v; want %s", v, err, want)
	}
}
