package dispatch

import (
	"strconv"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/engine/balancer"
	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/rpcerr/verdict"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestMayRetry(t *testing.T) {
	env := enginetest.NewEnv(t)
	lostInput := rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "gone")
	lostInput.Details = map[string]any{rpcerr.DetailLostResult: "a"}
	for _, row := range []struct {
		name                 string
		err                  *rpcerr.Error
		emitted              int64
		want, wantIdempotent bool
	}{
		{"rejected", rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "drains"), 0, true, true},
		{"not its own any more", rpcerr.New(rpcerr.NotFound, rpcerr.ExecutedNo, "not mine"), 0, true, true},
		{"full", rpcerr.InFlightError("in_flight", 1, ""), 0, true, true},
		{"too large", rpcerr.InFlightError("result_bytes", 1, ""), 0, false, false},
		{"lost", rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedMaybe, "link lost"), 0, false, true},
		{"lost in mid-stream", rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedMaybe, "link lost"), 1, false, false},
		{"rejected in mid-stream", rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "drains"), 1, false, false},
		{"an input is gone", lostInput, 0, false, false},
		{"failed", rpcerr.New(rpcerr.Failed, rpcerr.ExecutedYes, "boom"), 0, false, false},
		{"what a function says", rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedYes, "no tape"), 0, false, false},
	} {
		c := newStream(t, env)
		for range row.emitted {
			_ = c.SendItem(t.Context(), codec.Value{})
		}
		for _, idempotent := range []bool{false, true} {
			want := row.want
			if idempotent {
				want = row.wantIdempotent
			}
			f := registry.NewFunction(func() {}, nil, registry.Options{})
			f.Idempotent = idempotent
			if err := env.Offers.Registry.Replace("f", f); err != nil {
				t.Fatal(err)
			}
			here, _ := env.Offers.Match("f", nil)
			for _, p := range []*route.Target{{Node: new(route.Node), Idempotent: idempotent}, &here.Target} {
				if got := isRetryable(c, &attempt{pick: balancer.Pick{Target: p}, err: row.err, verdict: verdict.Of(row.err)}); got != want {
					t.Errorf("%s, idempotent %v, here %v: got %v", row.name, idempotent, p == &here.Target, got)
				}
			}
		}
	}
}

// newStream returns a call of a stream whose items are discarded.
func newStream(t *testing.T, env *enginetest.Env) *call {
	r := callOfF()
	r.Stream = true
	n := newNode(t, env)
	var task Task
	task.Init(t.Context(), n.request(t.Context(), enginetest.NewJob(t, env, r)), &Spec{Command: &r.Commands[0]})
	return newCall(&task, new(job.Inputs))
}

func TestRetryOnAnotherNode(t *testing.T) {
	for name, row := range map[string]struct {
		failure       *rpcerr.Error
		first, second bool // idempotent
		retried       bool
	}{
		"not started":                      {errDraining, false, false, true},
		"lost":                             {errLost, false, false, false},
		"lost and idempotent":              {errLost, true, true, true},
		"lost, only the first idempotent":  {errLost, true, false, false},
		"lost, only the second idempotent": {errLost, false, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			withNode(t, func(t *testing.T, n *node) {
				n.connect("first", enginetest.Fails(row.failure), offer(row.first))
				second := n.connect("second", enginetest.Returns("2"), offer(row.second, "x"))
				got := n.call(callOfF())
				if !row.retried {
					testkit.WantError(t, "call", got.Err, row.failure.Code, row.failure.Executed)
					wantRequests(t, second, 0)
					return
				}
				wantValue(t, got, "2", "second")
				if r := wantRequests(t, second, 1)[0]; r.MayHaveRun != (row.failure == errLost) || r.Hops != 1 {
					t.Errorf("the retry says that the call may have run: %v, after %d hops", r.MayHaveRun, r.Hops)
				}
			})
		})
	}
}

func TestAttemptsAreLimitedAndKeepExecuted(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		remotes := []*enginetest.Remote{n.connect("lost", enginetest.Fails(errLost), offer(true))}
		for i := range 2 * route.MaxAttempts {
			remotes = append(remotes, n.connect(strconv.Itoa(i), enginetest.Fails(errDraining), offer(true, "x")))
		}
		testkit.WantError(t, "call", n.call(callOfF()).Err, rpcerr.Unavailable, rpcerr.ExecutedMaybe)
		attempts := 0
		for _, remote := range remotes {
			attempts += len(remote.Requests())
		}
		if attempts != route.MaxAttempts {
			t.Errorf("%d attempts, want %d", attempts, route.MaxAttempts)
		}
	})
}

var errFull = rpcerr.InFlightError("in_flight", 1, "")

// spendOverloadBudget makes retries of f that are rejected, until no more are allowed. It returns their number.
func (n *node) spendOverloadBudget(next route.Prospect) (allowed int) {
	var r route.Retries
	for r.Add(verdict.Overloaded); r.Allow(n.dispatcher.Retries, "f", next); r.Add(verdict.Overloaded) {
		allowed++
	}
	return allowed
}

func TestRetryBudget(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.connect("full", enginetest.Fails(errFull), offer(false))
		second := n.connect("second", enginetest.Returns("2"), offer(false, "x"))
		n.spendOverloadBudget(route.Prospect{Fits: true})
		testkit.WantError(t, "call", n.call(callOfF()).Err, rpcerr.ResourceExhausted, rpcerr.ExecutedNo)
		wantRequests(t, second, 0)
	})
}

func TestRetryOnIdleTargetNeedsNoBudget(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.connect("full", enginetest.Fails(errFull), offer(false))
		n.connect("second", enginetest.Returns("2"), offer(false, "x"))
		n.spendOverloadBudget(route.Prospect{})
		wantValue(t, n.call(callOfF()), "2", "second")
	})
}

func TestOverloadSpendsOnlyItsOwnBudget(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.connect("first", enginetest.Fails(errFull), offer(false))
		n.connect("second", enginetest.Fails(errFull), offer(false))
		for range 200 {
			testkit.WantError(t, "call", n.call(callOfF()).Err, rpcerr.ResourceExhausted, rpcerr.ExecutedNo)
		}
		if own, shared := n.spendOverloadBudget(route.Prospect{}), n.dispatcher.Retries.Remaining(); own != 0 || shared != 100 {
			t.Errorf("retries left: %d for f, %d for other failures", own, shared)
		}
	})
}

func TestOnlyCoordinatorRetries(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.connect("first", enginetest.Fails(errDraining), offer(false))
		second := n.connect("second", enginetest.Returns("2"), offer(false, "x"))
		r := callOfF()
		r.Hops = 1
		got := n.serve(enginetest.NewJobFrom(t, n.Env, job.NodeOrigin("peer", "coordinator", r), r))
		testkit.WantError(t, "call", got.Err, rpcerr.Unavailable, rpcerr.ExecutedNo)
		wantRequests(t, second, 0)
	})
}
