package dispatch

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/engine/enginetest"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

// forbid installs an entry authorizer that denies registrations with a loc, and returns what it was asked about.
func (n *node) forbid(loc string) *[]string {
	asked := new([]string)
	n.Node.Options.AuthorizeEntry = func(_ context.Context, inv *hook.Invocation) error {
		*asked = append(*asked, strings.Join(inv.OfferLocs, "+"))
		if slices.Contains(inv.OfferLocs, loc) {
			return errors.New("denied")
		}
		return nil
	}
	return asked
}

// hasOnly is the script of a node whose only registration has the given locs, whatever the routing table says.
func hasOnly(executed rpcerr.Executed, locs ...string) enginetest.Script {
	return func(r *wire.Request) *wire.Response {
		if !slices.Equal(r.AuthorizedLocs, locs) {
			return &wire.Response{Error: rpcerr.New(rpcerr.NotFound, executed, "replaced").WithDetail(rpcerr.DetailOfferLocs, locs)}
		}
		return enginetest.Result(enginetest.JSON("1"))
	}
}

func TestReplacementIsAuthorizedAgain(t *testing.T) {
	for name, row := range map[string]struct {
		forbidden  string
		executed   rpcerr.Executed // on the registration that is gone
		idempotent bool
		code       rpcerr.Code // 0 for a success
		asked      []string
	}{
		"allowed":          {"us", rpcerr.ExecutedNo, false, 0, []string{"eu", "eu+v2"}},
		"denied":           {"v2", rpcerr.ExecutedNo, false, rpcerr.PermissionDenied, []string{"eu", "eu+v2"}},
		"lost, idempotent": {"us", rpcerr.ExecutedMaybe, true, 0, []string{"eu", "eu+v2"}},
		"lost":             {"us", rpcerr.ExecutedMaybe, false, rpcerr.NotFound, []string{"eu"}},
		"function's error": {"us", rpcerr.ExecutedYes, true, rpcerr.NotFound, []string{"eu"}},
	} {
		t.Run(name, func(t *testing.T) {
			withNode(t, func(t *testing.T, n *node) {
				asked := n.forbid(row.forbidden)
				remote := n.connect("remote", hasOnly(row.executed, "eu", "v2"), offer(row.idempotent, "eu"))
				got := n.call(callOfF())
				if !slices.Equal(*asked, row.asked) {
					t.Errorf("authorized %q, want %q", *asked, row.asked)
				}
				if row.code != 0 {
					testkit.WantError(t, "call that must not be retried", got.Err, row.code, row.executed)
					wantRequests(t, remote, 1)
					return
				}
				wantValue(t, got, "1", "remote")
				if retry := wantRequests(t, remote, 2)[1]; retry.MayHaveRun != (row.executed == rpcerr.ExecutedMaybe) {
					t.Errorf("the retry has MayHaveRun = %t, want %t", retry.MayHaveRun, !retry.MayHaveRun)
				}
			})
		})
	}
}

func TestOtherNodesComeBeforeReplacement(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		n.forbid("salaries")
		n.connect("stale", hasOnly(rpcerr.ExecutedNo, "eu", "salaries"), offer(false, "eu"))
		n.connect("other", hasOnly(rpcerr.ExecutedNo, "eu", "v2"), offer(false, "eu", "v2"))
		wantValue(t, n.call(callOfF()), "1", "other")
	})
}

func TestOnlyAuthorizedRegistrationRuns(t *testing.T) {
	withNode(t, func(t *testing.T, n *node) {
		enginetest.Register(t, n.Env, "f", func() int { return 1 }, "eu")
		if err := n.Offers.SetResources([]string{"gpu"}); err != nil {
			t.Fatal(err)
		}
		forwarded := func(function string, authorized ...string) Result {
			r := enginetest.Request(enginetest.Command("a", function))
			r.Hops = 1
			r.AuthorizedLocs = append([]string{}, authorized...)
			return n.serve(enginetest.NewJobFrom(t, n.Env, job.NodeOrigin("peer", "gateway", r), r))
		}
		wantValue(t, forwarded("f", "eu", "gpu"), "1", "self")
		for _, authorized := range [][]string{nil, {"eu"}, {"gpu"}, {"eu", "gpu", "public"}} {
			failure := forwarded("f", authorized...).Err
			testkit.WantError(t, "call", failure, rpcerr.Unavailable, rpcerr.ExecutedNo)
			if has, _ := failure.Details[rpcerr.DetailOfferLocs].([]string); !slices.Equal(has, []string{"eu", "gpu"}) {
				t.Errorf("authorized for %q: the node reports %q", authorized, has)
			}
		}

		n.connect("next", hasOnly(rpcerr.ExecutedNo, "us"), wire.Offer{Name: "moved", Locs: []string{"us"}})
		wantValue(t, forwarded("moved", "us"), "1", "next")
		testkit.WantError(t, "call", forwarded("moved").Err, rpcerr.NotFound, rpcerr.ExecutedNo)
	})
}

func TestRetryWhoseTargetVanishesKeepsTheEarlierError(t *testing.T) {
	for name, row := range map[string]struct {
		earlier  error
		code     rpcerr.Code
		executed rpcerr.Executed
	}{
		"first attempt": {nil, rpcerr.Unavailable, rpcerr.ExecutedNo},
		"retry":         {errLost, rpcerr.Unavailable, rpcerr.ExecutedMaybe},
	} {
		withNode(t, func(t *testing.T, n *node) {
			n.forbid("salaries")
			member := enginetest.AddMember(t, n.Env, "remote", offer(true))
			c := newStream(t, n.Env)
			var a attempt
			testkit.Must(t, c.request.dispatcher.Picker.Pick(&a.pick, &c.query, nil))
			n.Cluster.Routes.Replace(&member.Node, &wire.Catalog{Functions: []wire.Offer{offer(true)}}, nil)
			c.run(&a)
			h := history{failure: row.earlier}
			h.add(c, &a)
			testkit.WantError(t, name, h.failure, row.code, row.executed)
		})
	}
}
