package cluster

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/wire"
)

func TestFormerOffersReleaseTheirCatalog(t *testing.T) {
	var former formerOffers
	catalog := strings.Repeat("f", 1024)
	former.add([]wire.OfferKey{{Name: catalog[:2], Locs: []string{catalog[:3]}}}, []string{catalog[:4]}, "node", providerLeft)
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
