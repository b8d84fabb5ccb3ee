package cluster

import (
	"fmt"
	"slices"
	"testing"

	"github.com/mpreg/mpreg/internal/wire"
)

func TestVersionsOf(t *testing.T) {
	on := func(node string, o wire.Offer) providedOffer {
		return providedOffer{&o, Provider{ID: node, Name: node}}
	}
	eu := []string{"eu"}
	for name, c := range map[string]struct {
		offers []providedOffer
		want   []string
	}{
		"a worker has no fingerprint": {
			[]providedOffer{on("a", wire.Offer{Signature: "(T)", Declared: true}), on("b", wire.Offer{Signature: "(T)", Fingerprint: 7})},
			[]string{"[] (T) [{a a} {b b}] ask b"},
		},
		"other locs are no dispute": {
			[]providedOffer{on("a", wire.Offer{Signature: "(int)", Locs: eu}), on("b", wire.Offer{Signature: "(string)"})},
			[]string{"[] (string) [{b b}] ask b", "[eu] (int) [{a a}] ask a"},
		},
		"workers declare their signatures": {
			[]providedOffer{on("a", wire.Offer{Signature: "(x, y)", Declared: true}), on("b", wire.Offer{Signature: "(x)", Declared: true})},
			[]string{"[] (x) [{b b}] ask b, disputed", "[] (x, y) [{a a}] ask a, disputed"},
		},
		"names describe best": {
			[]providedOffer{on("a", wire.Offer{Signature: "(int)"}), on("b", wire.Offer{Signature: "(int)", Names: 1})},
			[]string{"[] (int) [{a a} {b b}] ask b"},
		},
		"this node needs no call": {
			[]providedOffer{on("a", wire.Offer{Signature: "(int)", Names: 1}), on("self", wire.Offer{Signature: "(int)"})},
			[]string{"[] (int) [{a a} {self self}] ask self"},
		},
	} {
		var got []string
		for _, v := range versionsOf(c.offers, "self") {
			text := fmt.Sprint(v.Locs, " ", v.Signature, " ", v.Providers, " ask ", v.Describer)
			if v.Disputed {
				text += ", disputed"
			}
			got = append(got, text)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
