package departure

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/wire"
)

func TestFormerOffersReleaseTheirCatalog(t *testing.T) {
	var former history
	catalog := strings.Repeat("f", 1024)
	former.add(Departure{}, []wire.OfferKey{{Name: catalog[:2], Locs: []string{catalog[:3]}}}, []string{catalog[:4]})
	o := former.all()[0]
	kept := slices.Concat([]string{o.function}, o.locs, o.resources)
	if !slices.Equal(kept, []string{"ff", "fff", "ffff"}) {
		t.Errorf("got %q", kept)
	}
	for _, s := range kept {
		if reflect.ValueOf(s).Pointer() == reflect.ValueOf(catalog).Pointer() {
			t.Errorf("%q keeps the catalog in memory", s)
		}
	}
}

// A joining node learns of every function's outage, although one function has more shards than it can be told of.
func TestOutagesCoverEachFunction(t *testing.T) {
	witness, joiner := newTestRecord(t, 64<<20), newTestRecord(t, 64<<20)
	witness.NodeGone(Node{ID: "A", Name: "a", Incarnation: 1}, wire.NodeDied, &wire.Catalog{Functions: []wire.Offer{{Name: "plain"}}}, func() {})
	var sharded wire.Catalog
	for i := range 5000 {
		sharded.Functions = append(sharded.Functions, wire.Offer{Name: "sharded", Locs: []string{fmt.Sprint("s=", i)}})
	}
	witness.NodeGone(Node{ID: "B", Name: "b", Incarnation: 1}, wire.NodeLeft, &sharded, func() {})

	encoded, err := wire.AppendCatalog(nil, &wire.Catalog{Departures: witness.Outages()})
	if err != nil || len(encoded) > maxOutageBytes {
		t.Fatalf("the outages take %d bytes: %v", len(encoded), err)
	}
	joiner.LearnOutages(witness.Outages())
	for function, want := range map[string]bool{"plain": true, "sharded": true, "other": false} {
		if got := joiner.HadProvider(function); got != want {
			t.Errorf("HadProvider(%q) = %t", function, got)
		}
	}
	if missing := joiner.MissingShards("sharded", "", nil); len(missing) > 0 {
		t.Errorf("the history has made %d shards current", len(missing))
	}
}

func TestHistoryIsBounded(t *testing.T) {
	var h history
	locs := make([]string, 255)
	for i := range locs {
		locs[i] = fmt.Sprintf("%03d", i)
	}
	const functions = maxHistorySize / 200
	for i := range functions {
		h.add(Departure{}, []wire.OfferKey{{Name: strconv.Itoa(i), Locs: locs}}, nil)
	}
	if h.size > maxHistorySize || len(h.byFunction) == functions || len(h.byFunction) < functions/2 {
		t.Errorf("%d of %d functions remain, with size %d; want most but not all, within size %d",
			len(h.byFunction), functions, h.size, maxHistorySize)
	}
}
