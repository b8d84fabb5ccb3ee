package cluster

import (
	"runtime"
	"strings"
	"testing"
	"unsafe"
	"weak"

	"github.com/mpreg/mpreg/internal/wire"
)

func TestFormerOffersReleaseTheirCatalog(t *testing.T) {
	var former formerOffers
	catalog := "fab" + strings.Repeat(" ", 1<<20)
	memory := weak.Make(unsafe.StringData(catalog))
	former.add([]wire.OfferKey{{Name: catalog[:1], Locs: []string{catalog[1:2]}}}, []string{catalog[2:3]}, "node", providerLeft)
	if runtime.GC(); memory.Value() != nil {
		t.Error("the catalog is still in memory")
	}
	matched := false
	former.eachMatch("f", []string{"a", "b"}, func([]string) bool { matched = true; return true })
	if !matched {
		t.Error("the offer was forgotten")
	}
}
