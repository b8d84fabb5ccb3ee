package engine

import (
	"errors"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/apperr"
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// newCluster returns an engine and the given number of other members, all of which offer f.
func newCluster(t testing.TB, others int) (*Engine, []*cluster.Member) {
	t.Helper()
	eng := newEngine(t)
	if err := eng.offers.AddBuiltin("echo", registry.NewFunction(func() {}, nil, registry.Options{})); err != nil {
		t.Fatal(err)
	}
	if err := eng.offers.Registry.Register("f", registry.NewFunction(func() {}, nil, registry.Options{})); err != nil {
		t.Fatal(err)
	}
	members := make([]*cluster.Member, others)
	for i := range members {
		members[i] = addMember(eng, fmt.Sprint(i), &wire.Catalog{Functions: []wire.Offer{{Name: "f"}}})
	}
	return eng, members
}

// addMember adds a member that offers the functions in a catalog.
func addMember(eng *Engine, id string, catalog *wire.Catalog) *cluster.Member {
	if err := eng.cluster.AddLink(eng.cluster.NewLink(nil, nil, false), &wire.Hello{Node: id}); err != nil {
		panic(err)
	}
	m := eng.cluster.ByID(id)
	eng.cluster.Routes.Replace(&m.Node, nil, nil, catalog)
	return m
}

// newQuery returns a query for a function with some locs.
func newQuery(function string, locs ...string) *query {
	return &query{Query: route.Query{Function: function, Locs: locs}}
}

// TestOwnChangesCountAtOnce checks that the next choice knows a function that this node
// has just registered or withdrawn.
func TestOwnChangesCountAtOnce(t *testing.T) {
	eng, _ := newCluster(t, 1)
	check := func(want bool, locs ...string) {
		t.Helper()
		for range 3 {
			f, err := eng.choose(newQuery("g", locs...), nil)
			if want != (err == nil && f.Target.Node == &eng.node.Local) {
				t.Fatalf("at %q: got %+v, %v", locs, f.Target, err)
			}
		}
	}
	for range 3 {
		check(false)
		check(false, "x")
		if err := eng.offers.Registry.Register("g", registry.NewFunction(func() {}, nil, registry.Options{}), "x"); err != nil {
			t.Fatal(err)
		}
		check(true)
		check(true, "x")
		check(false, "gpu")
		if err := eng.offers.SetResources([]string{"gpu"}); err != nil {
			t.Fatal(err)
		}

		check(true, "gpu")
		if err := eng.offers.SetResources(nil); err != nil {
			t.Fatal(err)
		}

		check(false, "gpu")
		eng.offers.Registry.Unregister("g")
	}
}

// TestChoiceSaysWhatMayRunTwice checks that a choice says whether the function is
// idempotent: at this node, at another one, and at a node that the call names.
func TestChoiceSaysWhatMayRunTwice(t *testing.T) {
	eng, _ := newCluster(t, 0)
	if err := eng.offers.Registry.Register("once", registry.NewFunction(func() {}, nil, registry.Options{})); err != nil {
		t.Fatal(err)
	}
	if err := eng.offers.Registry.Register("twice", registry.NewFunction(func() {}, nil, registry.Options{Idempotent: true})); err != nil {
		t.Fatal(err)
	}
	m := addMember(eng, "m", &wire.Catalog{Functions: []wire.Offer{{Name: "there"}, {Name: "there twice", Idempotent: true}}})

	named := newQuery("echo")
	named.node, named.LocalOnly = "m", true
	for _, row := range []struct {
		query  *query
		member *cluster.Member // nil: this node
		twice  bool
	}{
		{newQuery("once"), nil, false},
		{newQuery("twice"), nil, true},
		{newQuery("echo"), nil, true},
		{newQuery("there"), m, false},
		{newQuery("there twice"), m, true},
		{named, m, true},
	} {
		f, err := eng.choose(row.query, nil)
		if err != nil {
			t.Errorf("%s: %v", row.query.Function, err)
			continue
		}
		want := &eng.node.Local
		if row.member != nil {
			want = &row.member.Node
		}
		if f.Target.Node != want || cluster.MemberOf(f) != row.member || (f.Target.Value == nil) != (row.member != nil) {
			t.Errorf("%s: got %+v", row.query.Function, f.Target)
		}
		if got := eng.idempotent(row.query, f); got != row.twice {
			t.Errorf("%s may run twice: %v", row.query.Function, got)
		}
	}
}

// TestChoosingAllocatesNothing checks that a choice allocates no memory, whether its
// route is cached or has to be searched because of several locs.
func TestChoosingAllocatesNothing(t *testing.T) {
	eng, members := newCluster(t, 10)
	for _, m := range members {
		eng.cluster.Routes.Apply(&m.Node, nil, &wire.Catalog{Functions: []wire.Offer{{Name: "f"}}},
			&wire.Delta{Added: []wire.Offer{{Name: "f", Locs: []string{"gpu", "x"}}}})
	}
	for _, locs := range [][]string{nil, {"gpu"}, {"gpu", "x"}} {
		q := newQuery("f", locs...)
		for _, tried := range [][]*route.Node{nil, {&eng.node.Local}} {
			if allocs := testing.AllocsPerRun(100, func() {
				f, _ := eng.choose(q, tried)
				f.Target.Health.Record(1, time.Millisecond, route.Success, false)
			}); allocs != 0 {
				t.Errorf("at %q: %v allocations", locs, allocs)
			}
		}
	}
}

// BenchmarkChooseOf1000 chooses among a thousand nodes.
func BenchmarkChooseOf1000(b *testing.B) {
	for _, row := range []struct {
		name      string
		locs      []string // the locs that the call asks for
		resources bool     // each node has a resource of its own
		local     bool     // this node offers the function too
	}{
		{"without_locs", nil, false, false},
		{"one_loc", []string{"gpu"}, false, false},
		{"two_locs", []string{"gpu", "x"}, false, false},
		{"resources/without_locs", nil, true, false},
		{"resources/one_loc", []string{"gpu"}, true, false},
		{"local", nil, false, true},
	} {
		b.Run(row.name, func(b *testing.B) {
			eng, _ := newCluster(b, 0)
			for i := range 1000 {
				catalog := &wire.Catalog{Functions: []wire.Offer{{Name: "f"}, {Name: "f", Locs: []string{"gpu", "x"}}}}
				if row.resources {
					catalog.Resources = []string{fmt.Sprint("host-", i)}
				}
				addMember(eng, fmt.Sprint(i), catalog)
			}
			for i := range 500 {
				_ = eng.offers.Registry.Register(fmt.Sprint("service.other-function-", i), registry.NewFunction(func() {}, nil, registry.Options{}))
			}
			tried := []*route.Node{&eng.node.Local}
			if row.local {
				tried = nil
			}
			q := newQuery("f", row.locs...)
			for range 50_000 { // until the durations of all nodes are known
				f, err := eng.choose(q, tried)
				if err != nil {
					b.Fatal(err)
				}
				elapsed := time.Microsecond
				if i, err := strconv.Atoi(f.Target.Node.ID); err == nil {
					elapsed += time.Duration(i*7919%1000) * time.Microsecond
				}
				f.Target.Health.Record(1, elapsed, route.Success, false)
			}
			b.ReportAllocs()
			for b.Loop() {
				if _, err := eng.choose(q, tried); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func TestMayRetry(t *testing.T) {
	eng, _ := newCluster(t, 0)
	lostInput := rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "gone")
	lostInput.Details = map[string]any{detailLostResult: "a"}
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
		call := new(callState)
		call.emitted.Store(row.emitted)
		for _, idempotent := range []bool{false, true} {
			want := row.want
			if idempotent {
				want = row.wantIdempotent
			}
			f := registry.NewFunction(func() {}, nil, registry.Options{})
			f.Idempotent = idempotent
			if err := eng.offers.Registry.Replace("f", f); err != nil {
				t.Fatal(err)
			}
			here, _ := eng.offers.Match("f", nil)
			for _, p := range []*route.Target[*registry.Offer]{{Node: new(route.Node), Idempotent: idempotent}, &here.Target} {
				if got := eng.mayRetry(call, newQuery("f"), attempt{choice: cluster.Choice{Target: p}, err: row.err}); got != want {
					t.Errorf("%s, idempotent %v, here %v: got %v", row.name, idempotent, p == &here.Target, got)
				}
			}
		}
	}
}

func TestClassify(t *testing.T) {
	lostInput := rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "gone")
	lostInput.Details = map[string]any{detailLostResult: "a"}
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
	e.Details = map[string]any{detailLostResult: "make"}
	return e
}
