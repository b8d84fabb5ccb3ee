package wire_test

import (
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/wire"
)

func TestMergeParts(t *testing.T) {
	f := wire.Offer{Name: "f", Locs: []string{"a"}, Signature: "()", Declared: true, Idempotent: true, Fingerprint: 1<<32 - 1}
	g := wire.Offer{Name: "g"}
	got, err := wire.MergeParts([]string{
		catalogText(t, &wire.Catalog{Functions: []wire.Offer{f, {Name: "old"}}, Departures: departures}),
		deltaText(t, &wire.Delta{Added: []wire.Offer{g}}),
		deltaText(t, &wire.Delta{Removed: []wire.OfferKey{{Name: "old"}}, SetsResources: true, Resources: []string{"gpu"}}),
	})
	want := catalogText(t, &wire.Catalog{Resources: []string{"gpu"}, Functions: []wire.Offer{f, g}, Departures: departures})
	if err != nil || got != want {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}

// A node must not strip what a later version has added from the catalogs that it relays.
func TestMergePartsRejectsUnknownFields(t *testing.T) {
	catalog := catalogText(t, new(wire.Catalog))
	delta := deltaText(t, &wire.Delta{Added: []wire.Offer{{Name: "f"}}})
	for name, text := range map[string]string{
		"tag":    strings.TrimSuffix(delta, "\x00") + "\x01\x63\x00",
		"option": strings.TrimSuffix(delta, "\x00\x00") + "\x02\x00",
	} {
		if _, err := wire.DecodeDelta(text); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if _, err := wire.MergeParts([]string{catalog, text, delta}); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
