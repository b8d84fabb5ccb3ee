package graph

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/engine/balancer"
	"github.com/mpreg/mpreg/internal/engine/dataflow"
	"github.com/mpreg/mpreg/internal/engine/dispatch"
	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/engine/invoke"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/engine/report"
	"github.com/mpreg/mpreg/internal/engine/transfer"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

var command = enginetest.Command

// A host records how a graph ends.
type host struct {
	*Scheduler
	failed, ended chan *rpcerr.Error
}

func (h *host) Fail(failure *rpcerr.Error, _ int, _ job.Carrier) { h.failed <- failure }

func (h *host) End(failure *rpcerr.Error, on job.Carrier) {
	h.Results().Close(on)
	h.ended <- failure
}

// newHost returns a graph that is ready to start.
func newHost(t *testing.T, env *enginetest.Env, r *wire.Request) *host {
	h := &host{failed: make(chan *rpcerr.Error, 1), ended: make(chan *rpcerr.Error, 1)}
	j := enginetest.NewJob(t, env, r)
	leases := &transfer.Leases{Self: env.Node.ID, Store: env.Store, Cluster: env.Cluster}
	runner := invoke.NewRunner(env.Env, env.Offers, env.Cluster.Departures, leases, nil)
	parts := Parts{Host: h, Job: j, Report: new(report.Request), Dispatch: new(dispatch.Request), Fallbacks: new(dataflow.Fallbacks)}
	parts.Fallbacks.Init(j)
	parts.Report.Init(j, &report.Directory{Offers: env.Offers, Cluster: env.Cluster})
	parts.Report.Begin(t.Context())
	picker := balancer.NewPicker(env.Node, env.Offers, env.Cluster)
	shared := dispatch.Parts{Offers: env.Offers, Cluster: env.Cluster, Leases: leases, Picker: picker, Runner: runner, Retries: new(route.Budgets)}
	parts.Dispatch.Init(&dispatch.Dispatcher{Parts: shared}, j, parts.Report, false, false)
	parts.Dispatch.Begin(t.Context(), job.Carrier{}, dispatch.Hints{})
	h.Scheduler = new(Scheduler)
	h.Init(&Shared{Offers: env.Offers, Leases: leases, Runner: runner, Picker: picker}, parts)
	return h
}

func start(t *testing.T, env *enginetest.Env, commands ...wire.Command) *host {
	h := newHost(t, env, enginetest.Request(commands...))
	go h.Start(t.Context(), job.Carrier{})
	return h
}

// wantResult waits for the graph, and checks the result of its last command.
func (h *host) wantResult(t *testing.T, want string) {
	t.Helper()
	if failure := <-h.ended; failure != nil {
		t.Fatal(failure)
	}
	if got := h.Results().Value(len(h.parts.Job.Plan.Steps) - 1).String(); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func withEnv(t *testing.T, test func(t *testing.T, env *enginetest.Env)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, enginetest.NewEnv(t)) })
}

func TestMapRunsMaxParallelAtOnce(t *testing.T) {
	withEnv(t, func(t *testing.T, env *enginetest.Env) {
		env.Node.Config.MaxParallel = 3
		var running atomic.Int32
		release := make(chan struct{})
		enginetest.Register(t, env, "list", func() []int { return []int{1, 2, 3, 4, 5} })
		enginetest.Register(t, env, "double", func(n int) int {
			running.Add(1)
			<-release
			return 2 * n
		})
		h := start(t, env, command("l", "list"), enginetest.Map("m", "double", "l"))
		synctest.Wait()
		if n := running.Load(); n != 3 {
			t.Errorf("%d elements run, want 3", n)
		}
		close(release)
		h.wantResult(t, "[2,4,6,8,10]")
		if h.Stats.Succeeded != 2 || h.Stats.Finished != 6 {
			t.Errorf("got %+v, want 2 commands and 6 calls", h.Stats)
		}
	})
}

func TestFirstFailureCancelsTheRest(t *testing.T) {
	withEnv(t, func(t *testing.T, env *enginetest.Env) {
		remote := enginetest.Connect(t, env, "remote", func(*wire.Request) *wire.Response { return nil }, wire.Offer{Name: "silent"})
		release := make(chan struct{})
		enginetest.Register(t, env, "slow", func(...any) { <-release })
		enginetest.Register(t, env, "tick", func() { testkit.Pass(time.Second) })
		h := start(t, env, command("a", "slow"), command("b", "silent"), command("c", "tick"), command("d", "unknown", "c"), command("e", "slow", "a"))
		failure := <-h.failed
		testkit.WantError(t, "call", failure, rpcerr.Unavailable, rpcerr.ExecutedNo)
		synctest.Wait()
		if failure.Details[rpcerr.DetailPartial] != true || len(h.ended) > 0 || !slices.Equal(remote.Notices(), []string{"cancel"}) {
			t.Errorf("details %v, ended: %v, the other node got %q", failure.Details, len(h.ended) > 0, remote.Notices())
		}
		close(release)
		if last := <-h.ended; last != failure || h.Stats.Finished != 4 {
			t.Errorf("ended with %v after %d commands, want the first failure after 4", last, h.Stats.Finished)
		}
	})
}

// TestGraphSlowsDownForItsOwnConcurrency includes a rejection that arrives only after its cause has finished.
func TestGraphSlowsDownForItsOwnConcurrency(t *testing.T) {
	for _, delay := range []time.Duration{0, time.Minute} {
		withEnv(t, func(t *testing.T, env *enginetest.Env) {
			env.Node.Options.Invoker = func(ctx context.Context, inv *hook.Invocation) (codec.Value, error) {
				v, err := invoke.Function(ctx, inv)
				if err != nil {
					testkit.Pass(delay)
				}
				return v, err
			}
			enginetest.Register(t, env, "f", registry.NewFunction(func() int {
				testkit.Pass(time.Second)
				return 1
			}, nil, registry.Options{MaxConcurrent: 1, MaxQueued: -1}))
			start(t, env, command("a", "f"), command("b", "f"), command("c", "f")).wantResult(t, "1")
		})
	}
}

func TestFanOutCanceledBeforeFirstCall(t *testing.T) {
	withEnv(t, func(t *testing.T, env *enginetest.Env) {
		enginetest.Register(t, env, "f", func() { t.Error("the function ran") }, "shard=1")
		for _, summary := range []bool{true, false} {
			r := enginetest.Request(enginetest.AtEach("a", "f", "shard=1"))
			r.IncludeSummary = summary
			r.ReturnIntermediate = !summary
			h := newHost(t, env, r)
			h.parts.Job.Gate.Close()
			h.Start(t.Context(), job.Carrier{})
			testkit.WantError(t, "call", <-h.ended, rpcerr.Canceled, rpcerr.ExecutedNo)
		}
	})
}

func TestFallbackDoesNotHideMissingShards(t *testing.T) {
	withEnv(t, func(t *testing.T, env *enginetest.Env) {
		enginetest.Register(t, env, "f", func() (int, error) { return 0, errors.New("boom") }, "shard=1")
		c := enginetest.AtEach("a", "f", "shard=*")
		c.Options.Optional = &wire.Optional{Fallback: enginetest.JSON("-1")}
		c.Options.RequireShards = 1
		start(t, env, c).wantResult(t, "[-1]")
		c.Options.RequireShards = 2
		testkit.WantError(t, "call", <-start(t, env, c).ended, rpcerr.Unavailable, rpcerr.ExecutedNo)
	})
}

func TestOptionalConsumerDoesNotHideFailedElement(t *testing.T) {
	withEnv(t, func(t *testing.T, env *enginetest.Env) {
		env.Node.Config.MaxParallel = 1
		var calls atomic.Int32
		enginetest.Register(t, env, "f", func(...any) error {
			calls.Add(1)
			return errors.New("boom")
		}, "shard=1", "shard=2")
		consumer := command("b", "f", "a")
		consumer.Options = &wire.CommandOptions{Optional: &wire.Optional{Fallback: enginetest.JSON("-1")}}
		h := start(t, env, enginetest.AtEach("a", "f", "shard=*"), consumer)
		testkit.WantError(t, "call", <-h.ended, rpcerr.Failed, rpcerr.ExecutedYes)
		if h.parts.Dispatch.Wait(); calls.Load() != 1 {
			t.Errorf("%d calls, want only the first shard", calls.Load())
		}
	})
}

func TestWhichCommandsAreChained(t *testing.T) {
	keyed := command("b", "f", "a")
	keyed.Options = &wire.CommandOptions{Key: "k"}
	for name, row := range map[string]struct {
		commands []wire.Command
		wanted   []string
		requests int
	}{
		"line":            {[]wire.Command{command("a", "f"), command("b", "f", "a"), command("c", "f", "b")}, nil, 1},
		"result returned": {[]wire.Command{command("a", "f"), command("b", "f", "a")}, []string{"a"}, 2},
		"two consumers":   {[]wire.Command{command("a", "f"), command("b", "f", "a"), command("c", "f", "a")}, nil, 3},
		"two inputs":      {[]wire.Command{command("a", "f"), command("b", "f"), command("c", "f", "a", "b")}, nil, 3},
		"options":         {[]wire.Command{command("a", "f"), keyed}, nil, 2},
	} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, func(t *testing.T, env *enginetest.Env) {
				remote := enginetest.Connect(t, env, "remote", func(r *wire.Request) *wire.Response {
					response := enginetest.Result(enginetest.JSON("1"))
					if r.Chain {
						response.Chain = &wire.ChainProgress{Runs: make([]wire.ChainRun, len(r.Commands))}
					}
					return response
				}, wire.Offer{Name: "f"})
				r := enginetest.Request(row.commands...)
				r.Return = row.wanted
				h := newHost(t, env, r)
				h.Start(t.Context(), job.Carrier{})
				h.wantResult(t, "1")
				if n := len(remote.Requests()); n != row.requests || h.Stats.Finished != len(row.commands) {
					t.Errorf("%d requests for %d commands, want %d", n, h.Stats.Finished, row.requests)
				}
			})
		})
	}
}

func TestInboxHasOneDriver(t *testing.T) {
	const tasks = 1000
	var in inbox
	handled := 0 // only the driver uses it, which the race detector checks
	var ended sync.WaitGroup
	for range tasks {
		ended.Go(func() {
			if in.put(new(task)) {
				return
			}
			for in.take(true) != nil {
				handled++
			}
		})
	}
	ended.Wait()
	if handled != tasks {
		t.Errorf("handled %d tasks, want %d", handled, tasks)
	}
}
