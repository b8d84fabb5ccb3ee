package wire_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/mpreg/mpreg/internal/wire"
)

var absences = []wire.Absence{
	{
		Node: "01JD3", Name: "gpu-1", Serial: 1 << 50, Cause: wire.WorkerExited, SinceMS: 1_790_000_000_000, Resources: []string{"gpu"},
		Offers:  []wire.OfferKey{{Name: "f", Locs: []string{"shard=0", "shard=1"}}, {Name: "g"}},
		Retired: []wire.OfferKey{{Name: "f", Locs: []string{"shard=1"}}},
	},
	{Node: "01JD4", Cause: 99},
}

func TestAbsencesRoundTrip(t *testing.T) {
	catalog := &wire.Catalog{Functions: offersWith(1, nil), Absences: absences}
	text := catalogText(t, catalog)
	if got, err := wire.DecodeCatalog(text); err != nil || !reflect.DeepEqual(got, catalog) {
		t.Errorf("got %+v, %v", got, err)
	}
	for n := range len(text) {
		if _, err := wire.DecodeCatalog(text[:n]); err == nil {
			t.Errorf("accepted the first %d of %d bytes", n, len(text))
		}
	}
	for _, delta := range []*wire.Delta{{}, {Absences: absences}, {SetsAbsences: true}, {SetsAbsences: true, Absences: absences}} {
		if got, err := wire.DecodeDelta(deltaText(t, delta)); err != nil || !reflect.DeepEqual(got, delta) {
			t.Errorf("got %+v, %v; want %+v", got, err, delta)
		}
	}
}

func TestOnlyDeltaWithAbsencesReplacesThem(t *testing.T) {
	set := &wire.Delta{SetsAbsences: true, Absences: absences}
	catalog := new(wire.Catalog).Apply(wire.MergeDeltas([]*wire.Delta{set, {}})).Apply(new(wire.Delta))
	if !reflect.DeepEqual(catalog.Absences, absences) {
		t.Errorf("after other changes: %+v", catalog.Absences)
	}
	if got := catalog.Apply(&wire.Delta{SetsAbsences: true}).Absences; got != nil {
		t.Errorf("after an empty list: %+v", got)
	}
}

func TestAbsenceEdits(t *testing.T) {
	f, g := []wire.OfferKey{{Name: "f"}}, []wire.OfferKey{{Name: "g"}}
	deltas := []*wire.Delta{
		{SetsAbsences: true, Absences: []wire.Absence{{Node: "a", Offers: f}, {Node: "a", Serial: 1, Offers: f}, {Node: "b", Offers: f}}},
		{Absences: []wire.Absence{{Node: "a", Retired: f}, {Node: "a", Serial: 1}, {Node: "unknown", Retired: f}}},
		{Absences: []wire.Absence{{Node: "a", Retired: g}, {Node: "b", Offers: g}, {Node: "c", Offers: f}, {Node: "unknown"}}},
	}
	want := []wire.Absence{{Node: "a", Offers: f, Retired: slices.Concat(f, g)}, {Node: "b", Offers: g}, {Node: "c", Offers: f}}
	for split := range deltas {
		catalog := new(wire.Catalog).Apply(wire.MergeDeltas(deltas[:split])).Apply(wire.MergeDeltas(deltas[split:]))
		if !reflect.DeepEqual(catalog.Absences, want) {
			t.Errorf("split at %d: got %+v", split, catalog.Absences)
		}
	}
}

func TestInvalidAbsences(t *testing.T) {
	for name, list := range map[string][]wire.Absence{
		"too many":      make([]wire.Absence, wire.MaxAbsences+1),
		"no node":       {{}},
		"unnamed offer": {{Node: "a", Offers: []wire.OfferKey{{}}}},
		"too many locs": {{Node: "a", Retired: []wire.OfferKey{{Name: "f", Locs: distinctStrings(wire.MaxLocs + 1)}}}},
	} {
		if _, err := wire.AppendCatalog(nil, &wire.Catalog{Absences: list}); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
