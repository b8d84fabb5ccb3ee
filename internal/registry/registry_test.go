package registry

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

func noop(doc string) *Function { return NewFunction(func() {}, nil, Options{Doc: doc}) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", what, diff)
	}
}

func TestLookupPrefersFewestExtraLocs(t *testing.T) {
	for _, padding := range []int{0, 100} { // without and with bitmaps
		var r Registry
		must(t, r.Register("f", noop("wide"), "c", "b", "a"))
		must(t, r.Register("f", noop("narrow"), "a"))
		for i := range padding {
			must(t, r.Register("f", noop("padding"), strconv.Itoa(i)))
		}
		lookup := func(locs ...string) string {
			if f, ok := r.Lookup("f", locs...); ok {
				return f.Doc
			}
			return "none"
		}
		equal(t, "no locs", lookup(), "narrow")
		equal(t, "a", lookup("a"), "narrow")
		equal(t, "a and b", lookup("a", "b"), "wide")
		equal(t, "a and x", lookup("a", "x"), "none")
		equal(t, "Unregister", r.Unregister("f", "a"), true)
		equal(t, "a after Unregister", lookup("a"), "wide")
		equal(t, "Unregister all", r.Unregister("f"), true)
		equal(t, "Count", r.Count(), 0)
	}
}

func TestInvalidOffersAreRejected(t *testing.T) {
	var r Registry
	must(t, r.Register("f", noop("")))
	for want, err := range map[string]error{
		"name is empty":         r.Register("", noop("")),
		"reserved for built-in": r.Register("mpreg.f", noop("")),
		"control characters":    r.Register("g", noop(""), "a\x00b"),
		"function is nil":       r.Register("g", nil),
		"not valid UTF-8":       r.Register("g", noop("\xff")),
		"already registered":    r.Register("f", noop("")),
	} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("error = %v, want it to contain %q", err, want)
		}
	}
	equal(t, "Count", r.Count(), 1)
}

func TestTakeDeltaReturnsNetChange(t *testing.T) {
	var r Registry
	must(t, r.Register("removed", noop(""), "a"))
	must(t, r.Register("replaced", noop("old"), "a"))
	equal(t, "first delta", r.TakeDelta(), new(wire.Delta))
	f := noop("new")
	must(t, r.Replace("replaced", f, "a"))
	must(t, r.Register("transient", f))
	r.Unregister("transient")
	r.Unregister("removed")
	equal(t, "second delta", r.TakeDelta(), &wire.Delta{
		Added: []wire.Offer{{
			Name: "replaced", Locs: []string{"a"}, Signature: f.Typed.String(), Doc: "new", Fingerprint: f.Typed.Fingerprint(),
		}},
		Removed: []wire.OfferKey{{Name: "removed", Locs: []string{"a"}}},
	})
	equal(t, "third delta", r.TakeDelta(), new(wire.Delta))
}

func TestUpdateOwnsExternalOffers(t *testing.T) {
	var r Registry
	var counts []int
	NewLocal(&r, nil, func() { counts = append(counts, r.Count()) })
	f := NewExternal(func(context.Context, *ExternalCall) (codec.Value, bool, *rpcerr.Error) {
		return codec.Value{}, false, nil
	}, Options{})
	r.Update(func(tx *Tx) {
		tx.Set("f", nil, f)
		tx.Set("g", nil, f)
	})
	equal(t, "Unregister", r.Unregister("f"), false)
	equal(t, "Replace fails", r.Replace("f", noop("")) != nil, true)
	r.Update(func(tx *Tx) {
		equal(t, "Get returns f", tx.Get("f", nil) == f, true)
		must(t, tx.CheckCapacity(wire.MaxOffers-2, 0))
		equal(t, "CheckCapacity fails", tx.CheckCapacity(wire.MaxOffers-1, 0) != nil, true)
	})
	r.Update(func(tx *Tx) { tx.Set("f", nil, nil) })
	equal(t, "offers at each notification", counts, []int{2, 1})
}

func TestLocalAddsResourcesAndBuiltins(t *testing.T) {
	offers := NewLocal(new(Registry), nil, nil)
	must(t, offers.SetResources([]string{"gpu"}))
	must(t, offers.AddBuiltin("echo", noop("")))
	must(t, offers.Registry.Register("f", noop(""), "data"))
	for _, tt := range []struct {
		function, loc string
		locs          []string
		builtin       bool
	}{
		{"f", "gpu", []string{"data", "gpu"}, false},
		{"f", "x", nil, false},
		{"echo", "gpu", []string{"gpu"}, true},
		{"echo", "x", nil, true},
	} {
		o, builtin := offers.Match(tt.function, []string{tt.loc})
		var locs []string
		if o != nil {
			locs = offers.LocsOf(o)
		}
		if !slices.Equal(locs, tt.locs) || builtin != tt.builtin {
			t.Errorf("Match(%s, %s) = %q, %t; want %q, %t", tt.function, tt.loc, locs, builtin, tt.locs, tt.builtin)
		}
	}
	equal(t, "functions in the catalog", len(offers.Catalog().Functions), 1)
}

func TestNoProviderErrorNamesClosestOffer(t *testing.T) {
	err := NoProviderError("f", []string{"a", "b"}, [][]string{{"x"}, {"a", "y"}})
	equal(t, "details", err.Details, map[string]any{"missing_locs": []string{"b"}, "closest_offer": []string{"a", "y"}, "no_provider": true})
}
