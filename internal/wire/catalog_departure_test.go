package wire_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/mpreg/mpreg/internal/wire"
)

var departures = []wire.Departure{
	{
		Node: "01JD3", Name: "gpu-1", Serial: 1 << 50, Cause: wire.WorkerExited, SinceMS: 1_790_000_000_000, Resources: []string{"gpu"},
		Offers:  []wire.OfferKey{{Name: "f", Locs: []string{"shard=0", "shard=1"}}, {Name: "g"}},
		Retired: []wire.OfferKey{{Name: "f", Locs: []string{"shard=1"}}},
	},
	{Node: "01JD4", Cause: 99},
}

func TestDeparturesRoundTrip(t *testing.T) {
	catalog := &wire.Catalog{Functions: offersWith(1, nil), Departures: departures}
	text := catalogText(t, catalog)
	if got, err := wire.DecodeCatalog(text); err != nil || !reflect.DeepEqual(got, catalog) {
		t.Errorf("got %+v, %v; want %v", got, err, catalog)
	}
	for n := range len(text) {
		if _, err := wire.DecodeCatalog(text[:n]); err == nil {
			t.Errorf("accepted the first %d of %d bytes", n, len(text))
		}
	}
	for _, delta := range []*wire.Delta{{}, {Departures: departures}, {SetsDepartures: true}, {SetsDepartures: true, Departures: departures}} {
		if got, err := wire.DecodeDelta(deltaText(t, delta)); err != nil || !reflect.DeepEqual(got, delta) {
			t.Errorf("got %+v, %v; want %+v", got, err, delta)
		}
	}
}

func TestOnlyDeltaWithDeparturesReplacesThem(t *testing.T) {
	set := &wire.Delta{SetsDepartures: true, Departures: departures}
	catalog := new(wire.Catalog).Apply(wire.MergeDeltas([]*wire.Delta{set, {}})).Apply(new(wire.Delta))
	if !reflect.DeepEqual(catalog.Departures, departures) {
		t.Errorf("after other changes: %+v", catalog.Departures)
	}
	if got := catalog.Apply(&wire.Delta{SetsDepartures: true}).Departures; got != nil {
		t.Errorf("after an empty list: %+v", got)
	}
}

func TestDepartureEdits(t *testing.T) {
	f, g := []wire.OfferKey{{Name: "f"}}, []wire.OfferKey{{Name: "g"}}
	deltas := []*wire.Delta{
		{SetsDepartures: true, Departures: []wire.Departure{{Node: "a", Offers: f}, {Node: "a", Serial: 1, Offers: f}, {Node: "b", Offers: f}}},
		{Departures: []wire.Departure{{Node: "a", Retired: f}, {Node: "a", Serial: 1}, {Node: "unknown", Retired: f}}},
		{Departures: []wire.Departure{{Node: "a", Retired: g}, {Node: "b", Offers: g}, {Node: "c", Offers: f}, {Node: "unknown"}}},
	}
	want := []wire.Departure{{Node: "a", Offers: f, Retired: slices.Concat(f, g)}, {Node: "b", Offers: g}, {Node: "c", Offers: f}}
	for split := range deltas {
		catalog := new(wire.Catalog).Apply(wire.MergeDeltas(deltas[:split])).Apply(wire.MergeDeltas(deltas[split:]))
		if !reflect.DeepEqual(catalog.Departures, want) {
			t.Errorf("split at %d: got %+v", split, catalog.Departures)
		}
	}
}

func TestInvalidDepartures(t *testing.T) {
	for name, list := range map[string][]wire.Departure{
		"too many":      make([]wire.Departure, wire.MaxDepartures+1),
		"no node":       {{}},
		"unnamed offer": {{Node: "a", Offers: []wire.OfferKey{{}}}},
		"too many locs": {{Node: "a", Retired: []wire.OfferKey{{Name: "f", Locs: distinctStrings(wire.MaxLocs + 1)}}}},
	} {
		if _, err := wire.AppendCatalog(nil, &wire.Catalog{Departures: list}); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
