package doctest_test

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/diagnosis"
	"github.com/mpreg/mpreg/internal/diagnosis/survey"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// These tests back docs/guides/releasing.md and docs/reference/compatibility.md.

type Cart struct {
	Cents    int `json:"cents"`
	Discount int `json:"discount,omitempty"` // release 2 renames this to "rebate"
}

// renamedCart is the Cart of release 2.
type renamedCart struct {
	Cents    int `json:"cents"`
	Discount int `json:"rebate,omitempty"`
}

// discountedTotal is the correct result of a checkout.
const discountedTotal = 90

// registerCheckout registers the functions of the release whose cart has the type C.
func registerCheckout[C Cart | renamedCart](s *mpreg.Server) {
	s.MustRegister("cart", func() C { return C(Cart{Cents: 100, Discount: 10}) })
	s.MustRegister("total", func(c C) int { return Cart(c).Cents - Cart(c).Discount })
}

func provideCheckout(s *mpreg.Server) error {
	registerCheckout[Cart](s)
	return nil
}

func TestContract(t *testing.T) {
	mpregtest.CheckContract(t, "testdata/contract.json", provideCheckout)
}

// checkout is a workflow of two calls, by a caller whose cart has the type C.
func checkout[C Cart | renamedCart](ctx context.Context, client *mpreg.Client) (int, error) {
	cart, err := mpreg.Call[C](ctx, client, "cart")
	if err != nil {
		return 0, err
	}
	return mpreg.Call[int](ctx, client, "total", cart)
}

// A rollout is a cluster in which node 0 only coordinates, and nodes 1 to 3 start with release 1.
type rollout struct {
	*mpregtest.Cluster
	t        *testing.T
	client   *mpreg.Client
	upgraded [4]bool
}

func newRollout(t *testing.T) *rollout {
	r := &rollout{t: t}
	silent := mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
		return []mpreg.ServerOption{mpreg.WithLogger(slog.New(slog.DiscardHandler))}
	})
	r.Cluster = mpregtest.NewCluster(t, len(r.upgraded), silent, mpregtest.Latency(time.Millisecond), mpregtest.Setup(r.setup))
	r.client = r.Node(0).Client()
	testkit.Pass(10 * time.Second) // nodes that start together do not count as each other's replacements
	return r
}

func (r *rollout) setup(i int, s *mpreg.Server) error {
	if i == 0 {
		return nil
	}
	s.MustRegister("where", s.Name)
	s.MustRegister("owner", mpreg.Func(s.Name, mpreg.Sharded()))
	if r.upgraded[i] {
		registerCheckout[renamedCart](s)
		return s.SetResources("release=2")
	}
	registerCheckout[Cart](s)
	return s.SetResources("release=1")
}

// upgrade replaces node i with one of release 2.
func (r *rollout) upgrade(i int) {
	testkit.Must(r.t, r.Node(i).Stop())
	r.upgraded[i] = true
	r.Node(i).Restart()
	r.WaitConverged()
}

// keepCalling repeats a workflow, which must always be correct, until the returned function is called.
func (r *rollout) keepCalling(client *mpreg.Client, workflow func(context.Context, *mpreg.Client) (int, error)) (stop func()) {
	running, cancel := context.WithCancel(r.t.Context())
	wait := concurrently(2, func(int) {
		for running.Err() == nil {
			total, err := workflow(r.t.Context(), client)
			if total != discountedTotal || err != nil {
				r.t.Errorf("checkout: got %d, %v; want %d", total, err, discountedTotal)
				return
			}
		}
	})
	testkit.Pass(100 * time.Millisecond)
	return func() {
		cancel()
		wait()
	}
}

// wantNodes checks which nodes run the calls that have the given options.
func (r *rollout) wantNodes(what string, want []string, opts ...mpreg.CallOption) {
	r.t.Helper()
	var got []string
	for range 100 {
		node, err := mpreg.Call[string](r.t.Context(), r.client.With(opts...), "where")
		testkit.Must(r.t, err)
		got = append(got, node)
	}
	slices.Sort(got)
	got = slices.Compact(got)
	if !slices.Equal(got, want) {
		r.t.Errorf("%s ran on %v, want %v", what, got, want)
	}
}

// wantProblems checks the distinct severities of what mpreg doctor would list. All problems must be about release 1.
func (r *rollout) wantProblems(when string, want ...string) {
	r.t.Helper()
	s := survey.Survey{Client: r.client, Timeout: time.Second}
	_, err := s.Sample(r.t.Context())
	testkit.Must(r.t, err)
	testkit.Pass(time.Second)
	sample, err := s.Sample(r.t.Context())
	testkit.Must(r.t, err)
	var got []string
	for _, p := range diagnosis.Diagnose(sample) {
		got = append(got, p.Severity())
		if !strings.HasSuffix(p.Title, "no provider at release=1") {
			r.t.Errorf("%s: got the problem %q, want only the loss of release=1", when, p.Title)
		}
	}
	got = slices.Compact(got)
	if !slices.Equal(got, want) {
		r.t.Errorf("%s: got problems of the severities %q, want %q", when, got, want)
	}
}

func TestReleaseMixedIsSilentlyWrong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRollout(t)
		r.upgrade(1)
		totals := make(map[int]int)
		for range 100 {
			total, err := checkout[Cart](t.Context(), r.client)
			testkit.Must(t, err)
			totals[total]++
		}
		if totals[discountedTotal] == 0 || totals[100] == 0 {
			t.Errorf("got the totals %v, want some with the discount and some without", totals)
		}
	})
}

func TestReleaseKeptApart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRollout(t)
		stopOld := r.keepCalling(r.client.With(mpreg.At("release=1")), checkout[Cart])
		r.upgrade(1)
		client := r.client

		client = client.With(mpreg.At("release=2"))

		defer r.keepCalling(client, checkout[renamedCart])()
		defer r.keepCalling(client, checkoutInGraph)()
		r.upgrade(2)
		stopOld()
		r.upgrade(3)
	})
}

func checkoutInGraph(ctx context.Context, client *mpreg.Client) (int, error) {
	r := mpreg.NewRequest()
	total := r.Add("total", renamedCart{Cents: 100, Discount: 10}).After(r.Add("cart"))
	resp, err := client.Do(ctx, r)
	if err != nil {
		return 0, err
	}
	return mpreg.Get[int](resp, total)
}

func TestReleaseHasItsOwnKeyOwners(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRollout(t)
		r.upgrade(1)
		ownerAt := func(release string) string {
			node, err := mpreg.Call[string](t.Context(), r.client.With(mpreg.At(release), mpreg.Key("ada")), "owner")
			testkit.Must(t, err)
			return node
		}
		if owner := ownerAt("release=1"); owner == ownerAt("release=2") {
			t.Errorf("%s owns the key in both releases, want two owners", owner)
		}
	})
}

func TestReleaseCanary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRollout(t)
		r.upgrade(1)
		r.wantNodes("calls without locs", []string{"node-1", "node-2", "node-3"})
		r.wantNodes("calls at release=1", []string{"node-2", "node-3"}, mpreg.At("release=1"))
		r.wantNodes("calls at release=2", []string{"node-1"}, mpreg.At("release=2"))
		r.wantNodes("pinned calls", []string{"node-1"}, mpreg.OnNode("node-1"))
	})
}

func TestReleaseOutOfRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRollout(t)
		all := []string{"node-1", "node-2", "node-3"}
		defer r.keepCalling(r.client, checkout[Cart])()
		server := r.Node(1).Server()

		testkit.Must(t, server.SetWeight("0%"))
		r.WaitConverged()
		r.wantNodes("calls", all[1:])
		r.wantNodes("pinned calls", all[:1], mpreg.OnNode("node-1"))

		testkit.Must(t, server.SetWeight(""))
		r.WaitConverged()
		r.wantNodes("calls after the node's return", all)
	})
}

// complete upgrades all nodes, and lets both releases run together for the given time.
func (r *rollout) complete(overlap time.Duration) {
	stop := r.keepCalling(r.client.With(mpreg.At("release=1")), checkout[Cart])
	r.upgrade(1)
	stop()
	testkit.Pass(overlap)
	r.upgrade(2)
	r.upgrade(3)
}

func TestReleaseRetiredQuickly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRollout(t)
		r.complete(30 * time.Second)
		r.wantProblems("after the rollout")
		_, err := r.client.With(mpreg.At("release=1")).Call(t.Context(), "cart")
		testkit.WantError(t, "call of the retired release", err, mpreg.Unavailable, mpreg.ExecutedNo)
		r.wantProblems("after a call of the retired release", "critical")
	})
}

func TestReleaseRetiredSlowly(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		r := newRollout(t)
		_, err := r.client.With(mpreg.At("release=1")).Call(t.Context(), "total", "no cart")
		testkit.WantError(t, "a mistake before the rollout", err, mpreg.InvalidArgument, mpreg.ExecutedNo)
		testkit.Pass(diagnosis.RecentFor)
		r.complete(2 * time.Minute)
		r.wantProblems("after the rollout")
	})
}
