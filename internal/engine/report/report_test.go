package report

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

var errBoom = rpcerr.New(rpcerr.Failed, rpcerr.ExecutedYes, "boom")

// begin returns the reporter of a request that has begun.
func begin(t *testing.T, env *enginetest.Env, request *wire.Request) *Request {
	r := new(Request)
	r.Init(enginetest.NewJob(t, env, request), &Directory{Offers: env.Offers, Cluster: env.Cluster})
	r.Begin(t.Context())
	return r
}

// start returns the reporter of a command that has begun.
func start(ctx context.Context, r *Request, index int) *Command {
	c := new(Command)
	c.Init(r, index, &r.job.Request.Commands[index], false)
	c.Begin(ctx)
	return c
}

// succeed runs a command for d.
func succeed(ctx context.Context, r *Request, index int, d time.Duration) *Command {
	c := start(ctx, r, index)
	c.Assign(ctx, "node")
	last := Attempt{Start: r.job.Node.Clock(), Elapsed: d}
	testkit.Pass(d)
	c.End(ctx, &Outcome{Value: enginetest.JSON("123"), Last: last})
	return c
}

// errorCount returns how many errors the node has recorded for f.
func errorCount(env *enginetest.Env) (n int64) {
	for _, e := range env.Node.Failures.Recent("f") {
		n += e.Count
	}
	return n
}

func TestEventsAndTraceSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := enginetest.NewEnv(t)
		var log []string
		env.Node.Observers.Add(func(_ context.Context, e hook.Event) {
			log = append(log, fmt.Sprint(e.Kind, " ", e.Command, " ", e.Duration, " ", e.Bytes))
		})
		var ended []string
		env.Node.Options.Tracer = func(ctx context.Context, step hook.Step) (context.Context, func(error)) {
			return ctx, func(err error) { ended = append(ended, fmt.Sprint(step.Command, " ", err != nil)) }
		}
		r := begin(t, env, enginetest.Request(enginetest.Command("a", "f"), enginetest.Command("b", "f", "a")))
		succeed(t.Context(), r, 0, time.Second)
		start(t.Context(), r, 1).End(t.Context(), &Outcome{Err: errBoom}) // it found no node
		r.End(errBoom)
		want := []string{
			string(hook.RequestStarted) + "  0s 0",
			string(hook.CommandStarted) + " a 0s 0", string(hook.CommandFinished) + " a 1s 3",
			string(hook.CommandStarted) + " b 0s 0", string(hook.CommandFailed) + " b 0s 0",
			string(hook.RequestEnded) + "  1s 0",
		}
		if !slices.Equal(log, want) {
			t.Errorf("events:\n%s\nwant:\n%s", strings.Join(log, "\n"), strings.Join(want, "\n"))
		}
		if want := []string{"a false", "b true", " true"}; !slices.Equal(ended, want) {
			t.Errorf("ended steps %q, want %q", ended, want)
		}
	})
}

func TestErrorIsCountedOnce(t *testing.T) {
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	for name, row := range map[string]struct {
		fail func(r *Request)
		want int64
	}{
		"of a command": {func(r *Request) {
			start(t.Context(), r, 0).End(t.Context(), &Outcome{Err: errBoom})
			r.RecordOutcome(errBoom, 1, 0)
			r.Undelivered(errBoom)
		}, 1},
		"of no command": {func(r *Request) { r.RecordOutcome(errBoom, 1, 0) }, 1},
		"rejected":      {func(r *Request) { r.directory.Rejected(r.job, errBoom) }, 1},
		"undelivered":   {func(r *Request) { r.directory.Undelivered(r.job, errBoom) }, 1},
		"of an expansion": {func(r *Request) {
			start(t.Context(), r, 0).Expanded(t.Context(), Expansion{Err: errBoom})
			r.RecordOutcome(errBoom, 0, 0)
		}, 1},
		"of missing shards": {func(r *Request) {
			missing := []wire.LeftOut{{Loc: "shard=1", Error: errBoom}, {Loc: "zone=*", Error: errBoom}}
			start(t.Context(), r, 0).Expanded(t.Context(), Expansion{Missing: missing})
		}, 2},
		"canceled":      {func(r *Request) { start(canceled, r, 0).End(canceled, &Outcome{Err: errBoom}) }, 0},
		"recomputation": {func(r *Request) { start(t.Context(), r, 0).End(t.Context(), &Outcome{Err: errBoom, Rerun: true}) }, 0},
		"counted while it ran": {func(r *Request) {
			c := start(t.Context(), r, 0)
			c.ClaimTimeout()
			c.End(t.Context(), &Outcome{Err: errBoom})
		}, 0},
	} {
		env := enginetest.NewEnv(t)
		row.fail(begin(t, env, enginetest.Request(enginetest.Command("a", "f"))))
		if got := errorCount(env); got != row.want {
			t.Errorf("%s: counted %d times, want %d", name, got, row.want)
		}
	}
}

func TestTimelineIncludesFollowers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		request := enginetest.Request(enginetest.Command("a", "f"), enginetest.Command("b", "f", "a"))
		request.IncludeSummary = true
		request.ReturnIntermediate = true
		r := begin(t, enginetest.NewEnv(t), request)
		succeed(t.Context(), r, 0, time.Second).Followed(t.Context(), 0, 1, wire.ChainRun{Duration: 2 * time.Second})
		var response wire.Response
		r.AddTimeline(&response, func(index int) codec.Value { return enginetest.JSON(fmt.Sprint(index)) })
		s := response.Summary
		if !slices.Equal(s.LevelExecutionTimes, []float64{1000, 2000}) || s.BottleneckLevelIndex != 1 {
			t.Errorf("got %+v, want levels of 1 s and 2 s", s)
		}
		if s.CrossClusterHops != 1 || s.ParallelCommandsExecuted != 0 {
			t.Errorf("got %+v, want one hop and nothing in parallel", s)
		}
		if got := response.Intermediate[1].Results["b"].String(); got != "1" {
			t.Errorf("b = %s in the second level, want 1", got)
		}
	})
}

// TestShardThatNeverBegan is an element of a fan-out that was canceled before it started.
func TestShardThatNeverBegan(t *testing.T) {
	request := enginetest.Request(enginetest.AtEach("a", "f", "shard=1"))
	request.IncludeSummary = true
	r := begin(t, enginetest.NewEnv(t), request)
	var c Command
	c.Init(r, 0, &wire.Command{Name: "a[shard=1]", Function: "f", Locs: []string{"shard=1"}, Sharded: true}, true)
	c.End(t.Context(), &Outcome{Err: errBoom})
	c.RecordShard(codec.Value{})
	if len(r.shards) != 0 {
		t.Errorf("the timeline has %+v", r.shards)
	}
}
