package dispatch

import (
	"context"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

// serveForwarded runs the only command of a request from another node.
func (n *node) serveForwarded(r *wire.Request) Result {
	r.Hops = 1
	return n.serve(enginetest.NewJobFrom(n.t, n.Env, job.NodeOrigin("peer", "sender", r), r))
}

func TestRelayKeepsCoordinatorsDecisions(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		remote := n.connect("remote", enginetest.Returns("1"), offer(true, "eu", "v2"))
		r := callOfF()
		r.Commands[0].Locs = []string{"eu", "v2"}
		r.AuthorizedLocs = []string{"eu", "v2"}
		r.RequestedLocs = []string{"eu"}
		r.VisibleLocs = []string{"eu"}
		r.MayHaveRun = true
		r.KeyHash = 7
		r.CallerKey = 8
		wantValue(t, n.serveForwarded(r), "1", "remote")
		relayed := wantRequests(t, remote, 1)[0]
		for _, field := range []string{"AuthorizedLocs", "RequestedLocs", "VisibleLocs", "MayHaveRun", "KeyHash", "CallerKey"} {
			got := reflect.ValueOf(*relayed).FieldByName(field).Interface()
			want := reflect.ValueOf(*r).FieldByName(field).Interface()
			if !reflect.DeepEqual(got, want) {
				t.Errorf("the relayed %s is %v, want %v", field, got, want)
			}
		}
	})
}

func TestRelayNamesEarlierNodes(t *testing.T) {
	for _, row := range []struct {
		hops       uint8
		path, want []string
	}{
		{1, []string{"reports"}, []string{"reports"}},
		{1, []string{""}, nil},          // the next node infers it from the hop count
		{0, []string{""}, []string{""}}, // the sender has misstated the hop count
	} {
		withNode(t, func(t *testing.T, n *node) {
			remote := n.connect("remote", enginetest.Returns("1"), offer(true))
			r := callOfF()
			r.Hops = row.hops
			origin := job.NodeOrigin("peer", "sender", r)
			origin.Path = &hook.Path{Nodes: row.path}
			wantValue(t, n.serve(enginetest.NewJobFrom(t, n.Env, origin, r)), "1", "remote")
			if got := wantRequests(t, remote, 1)[0].Via; !slices.Equal(got, row.want) {
				t.Errorf("path %q, hops %d: Via = %q, want %q", row.path, row.hops, got, row.want)
			}
		})
	}
}

// TestForwardedRetryNeedsIdempotentFunction has a coordinator whose routing table is stale.
func TestForwardedRetryNeedsIdempotentFunction(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		enginetest.Register(t, n.Env, "f", func() { t.Error("a function that is not idempotent may have run twice") })
		r := callOfF()
		r.MayHaveRun = true
		testkit.WantError(t, "forwarded retry", n.serveForwarded(r).Err, rpcerr.Unavailable, nil)
	})
}

func TestForwardedCallNamesAuthorizedRegistration(t *testing.T) {
	for _, locs := range [][]string{nil, {"eu"}} {
		withNode(t, func(t *testing.T, n *node) {
			n.Node.Options.AuthorizeEntry = func(context.Context, *hook.Invocation) error { return nil }
			remote := n.connect("remote", enginetest.Returns("1"), offer(false, locs...))
			wantValue(t, n.call(callOfF()), "1", "remote")
			got := wantRequests(t, remote, 1)[0]
			if got.AuthorizedLocs == nil || !slices.Equal(got.AuthorizedLocs, locs) {
				t.Errorf("AuthorizedLocs = %#v, want %q and not nil, which allows any registration", got.AuthorizedLocs, locs)
			}
			if locs != nil && !reflect.DeepEqual(got.VisibleLocs, []string{}) {
				t.Errorf("VisibleLocs = %#v, want an empty list, because the caller has named none", got.VisibleLocs)
			}
		})
	}
}

func TestOnlyIdempotentCallLeavesSilentLink(t *testing.T) {
	for _, idempotent := range []bool{true, false} {
		withNode(t, func(t *testing.T, n *node) {
			silent := n.connect("silent", func(*wire.Request) *wire.Response {
				testkit.Pass(time.Minute)
				return enginetest.Result(enginetest.JSON("1"))
			}, offer(idempotent))
			n.connect("spare", enginetest.Returns("2"), offer(idempotent, "x"))
			time.AfterFunc(time.Second, func() { silent.Link().Peer.AbandonRepeatable(errLost) })
			if got := n.call(callOfF()); idempotent {
				wantValue(t, got, "2", "spare")
			} else {
				wantValue(t, got, "1", "silent")
			}
			testkit.Pass(time.Minute)
		})
	}
}

func TestLostChainMayHaveRun(t *testing.T) {
	j := enginetest.NewJob(t, enginetest.NewEnv(t), enginetest.Request(enginetest.Command("a", "f"), enginetest.Command("b", "f", "a")))
	testkit.WantError(t, "lost chain", WithChain(j, errDraining, 0, 1), rpcerr.Unavailable, rpcerr.ExecutedMaybe, "chain", "[a b]")
}
