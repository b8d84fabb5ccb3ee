package balancer

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/apperr"
	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

func TestClassify(t *testing.T) {
	lostInput := rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "gone")
	lostInput.Details = map[string]any{rpcerr.DetailLostResult: "a"}
	for _, row := range []struct {
		err  error
		want route.Outcome
	}{
		{nil, route.Success},
		{rpcerr.New(rpcerr.Failed, rpcerr.ExecutedYes, "boom"), route.CallError},
		{rpcerr.New(2001, rpcerr.ExecutedYes, "its own"), route.CallError},
		{errors.New("not an Error"), route.TargetFault}, // counts as internal
		{rpcerr.New(rpcerr.Internal, rpcerr.ExecutedYes, "a panic"), route.TargetFault},
		{rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "drains"), route.TargetFault},
		{rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedMaybe, "link lost"), route.TargetFault},
		{rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedYes, "what the function says of others"), route.CallError},
		{rpcerr.New(rpcerr.ResourceExhausted, rpcerr.ExecutedNo, "full"), route.Overloaded},
		{rpcerr.New(rpcerr.ResourceExhausted, rpcerr.ExecutedYes, "the function's disk is"), route.CallError},
		{rpcerr.New(rpcerr.NotFound, rpcerr.ExecutedNo, "not mine"), route.Inconclusive}, // the function did not run
		{rpcerr.New(rpcerr.Canceled, rpcerr.ExecutedMaybe, "a hedge that lost"), route.Canceled},
		{rpcerr.New(rpcerr.DeadlineExceeded, rpcerr.ExecutedMaybe, "slow"), route.TimedOut},
		{rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo, "want a number"), route.Inconclusive},
		{rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedYes, "no such user"), route.CallError},
		{rpcerr.New(rpcerr.PermissionDenied, rpcerr.ExecutedNo, "no"), route.CallError},
		{lostInput, route.Inconclusive},
	} {
		if got := classify(row.err); got != row.want {
			t.Errorf("%v: got %d, want %d", row.err, got, row.want)
		}
	}
}

// TestClassifyBlamesTheTarget checks that only a target's own faults count against it. If a
// function propagates the panic of another function that it has called, the fault lies with
// that function's target. Otherwise one bad function would get its callers ejected, and
// their callers too. A function that was withdrawn did not run, and proves nothing about
// the target.
func TestClassifyBlamesTheTarget(t *testing.T) {
	panicked := rpcerr.New(rpcerr.Internal, rpcerr.ExecutedYes, "the function panicked").At("g", "g", "node-2")
	for name, row := range map[string]struct {
		err  error
		want route.Outcome
	}{
		"its own panic":     {panicked, route.TargetFault},
		"another's panic":   {apperr.Propagate(panicked, panicked), route.CallError},
		"withdrawn":         {rpcerr.New(rpcerr.NotFound, rpcerr.ExecutedNo, "withdrawn"), route.Inconclusive},
		"it found nothing":  {rpcerr.New(rpcerr.NotFound, rpcerr.ExecutedYes, "no such row"), route.CallError},
		"a result was lost": {lostResult(), route.Inconclusive},
		"its node is lost":  {rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedMaybe, "connection lost"), route.TargetFault},
	} {
		if got := classify(row.err); got != row.want {
			t.Errorf("%s: got verdict %v, want %v", name, got, row.want)
		}
	}
}

func lostResult() *rpcerr.Error {
	e := rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "the result was lost")
	e.Details = map[string]any{rpcerr.DetailLostResult: "make"}
	return e
}

func mustPick(t *testing.T, picker *Picker, q *Query) Pick {
	t.Helper()
	var pick Pick
	if err := picker.Pick(&pick, q, nil); err != nil {
		t.Fatal(err)
	}
	return pick
}

// TestPickIsInFlightUntilDone checks every way in which a pick can end. A count that stayed up would keep calls
// away from an idle node for good.
func TestPickIsInFlightUntilDone(t *testing.T) {
	picker, _ := newCluster(t, 0)
	enginetest.AddMember(t, picker.env, "m", wire.Offer{Name: "remote"})
	for _, function := range []string{"f", "remote"} {
		for _, started := range []bool{true, false} {
			for _, err := range []error{nil, errors.New("panic"), rpcerr.ContextError(context.Canceled, rpcerr.ExecutedMaybe)} {
				q := newQuery(function)
				q.prefer = []string{"zone=a"}
				pick := mustPick(t, picker, q)
				node := pick.Target.Node
				during := node.InFlight()
				if started {
					pick.Start(true)
				}
				pick.Done(t.Context(), err, 0)
				pick.Done(t.Context(), err, 0)
				if _, watched := picker.unanswered.Load(pick.Target); during != 1 || node.InFlight() != 0 || watched {
					t.Errorf("%s, started: %v, %v: %d in flight, then %d; still watched: %v", function, started, err, during, node.InFlight(), watched)
				}
			}
		}
	}
}

func TestDoneMeasuresOwnTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		picker, _ := newCluster(t, 0)
		pick := mustPick(t, picker, newQuery("f"))
		<-time.After(time.Hour) // as for a goroutine or an authorizer
		pick.Start(true)
		<-time.After(5 * time.Second)
		elapsed := pick.Done(t.Context(), nil, 3*time.Second)
		if latency := pick.Target.Health.Latency(); elapsed != 2*time.Second || latency != elapsed {
			t.Errorf("took %v, and the target's latency is %v; want 2s", elapsed, latency)
		}
	})
}

func TestUnusedPickReturnsProbe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		picker, _ := newCluster(t, 0)
		for range 5 {
			pick := mustPick(t, picker, newQuery("f"))
			pick.Start(true)
			pick.Done(t.Context(), errors.New("panic"), 0)
		}
		<-time.After(2 * time.Second)
		probe := mustPick(t, picker, newQuery("f"))
		second := mustPick(t, picker, newQuery("f"))
		probe.Done(t.Context(), nil, 0)
		third := mustPick(t, picker, newQuery("f"))
		if !probe.probe || second.probe || !third.probe || probe.Target.Healthy() {
			t.Errorf("probes: %v, %v, %v; want one at a time, of a target that stays ejected", probe.probe, second.probe, third.probe)
		}
	})
}

func TestPin(t *testing.T) {
	picker, _ := newCluster(t, 0)
	m := enginetest.AddMember(t, picker.env, "m")
	catalog := &wire.Catalog{Functions: []wire.Offer{{Name: "g", Locs: []string{"eu", "v2"}}}, Resources: []string{"gpu"}}
	picker.env.Cluster.Routes.Replace(&m.Node, nil, nil, catalog)
	q := newQuery("g", "v2")
	var unlisted Pick
	picker.PickUnlisted(&unlisted, q, m, []string{"us", "v2"})
	for _, row := range []struct {
		pick           Pick
		pinned, called []string
	}{
		{mustPick(t, picker, q), []string{"eu", "gpu", "v2"}, []string{"v2", "eu"}},
		{unlisted, []string{"us", "v2"}, []string{"v2", "us"}},
	} {
		pinned, err := row.pick.Pin(q)
		if err != nil || !slices.Equal(pinned, row.pinned) || !slices.Equal(row.pick.Locs, row.called) {
			t.Errorf("pinned %q and calls %q (%v); want %q and %q", pinned, row.pick.Locs, err, row.pinned, row.called)
		}
	}
	stale := mustPick(t, picker, q)
	picker.env.Cluster.Routes.Replace(&m.Node, nil, catalog, nil)
	_, err := stale.Pin(q)
	enginetest.WantError(t, err, rpcerr.NotFound, rpcerr.ExecutedNo)
}

func TestPreferredLocs(t *testing.T) {
	picker, _ := newCluster(t, 0)
	enginetest.AddMember(t, picker.env, "a", wire.Offer{Name: "g", Locs: []string{"zone=a"}})
	enginetest.AddMember(t, picker.env, "b", wire.Offer{Name: "g", Locs: []string{"zone=b"}})
	q := newQuery("g")
	q.prefer = []string{"zone=b"}
	pick := mustPick(t, picker, q)
	if pick.Target.Node.ID != "b" || !slices.Equal(pick.Locs, q.prefer) {
		t.Errorf("picked %s with %q, want b with the preferred loc", pick.Target.Node.ID, pick.Locs)
	}
	var other Pick
	err := picker.Pick(&other, q, []*route.Node{pick.Target.Node})
	if err != nil || other.Target.Node.ID != "a" || other.Locs != nil {
		t.Errorf("the retry picked %+v, %v; want a without locs", other, err)
	}
}

func TestChainStaysOnLeadersNode(t *testing.T) {
	picker, _ := newCluster(t, 0)
	enginetest.AddMember(t, picker.env, "m", wire.Offer{Name: "leader"}, wire.Offer{Name: "same"}, wire.Offer{Name: "f"},
		wire.Offer{Name: "idempotent", Idempotent: true})
	enginetest.AddMember(t, picker.env, "other", wire.Offer{Name: "same"}, wire.Offer{Name: "elsewhere"})
	leader := mustPick(t, picker, newQuery("leader"))
	chain := Chain{Leader: &leader}
	for function, want := range map[string]bool{"same": true, "elsewhere": false, "idempotent": false, "f": false, "unknown": false} {
		follower, ok := chain.Add(&wire.Command{Function: function})
		if ok != want || ok && follower.Target.Node != leader.Target.Node {
			t.Errorf("%s follows: %v, want %v", function, ok, want)
		}
	}
	if n := leader.Target.Node.InFlight(); n != 1 {
		t.Errorf("%d calls in flight, want 1 for the whole chain", n)
	}
}

func TestHoldersByBytes(t *testing.T) {
	splice := func(node string, token byte, size int64) wire.Splice {
		return wire.Splice{Value: (&wire.Lease{Node: node, Token: wire.Token{token}, Size: size}).Value()}
	}
	in := &job.Inputs{Local: 35, Splices: []wire.Splice{splice("a", 1, 30), splice("b", 2, 20), splice("a", 1, 30), splice("b", 3, 20)}}
	want := []route.Holder{{Node: "b", Bytes: 40}, {Node: "self", Bytes: 35}, {Node: "a", Bytes: 30}}
	if got := holders("self", in); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
