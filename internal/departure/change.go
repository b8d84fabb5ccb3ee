package departure

import (
	"slices"

	"github.com/mpreg/mpreg/internal/wire"
)

// A Change is a change of a live node's catalog, in one form for deltas and whole catalogs.
type Change struct {
	removed       []wire.OfferKey
	added         []wire.Offer
	before, after []string // the resources of the removed offers, and of the added ones

	absences     []wire.Absence
	setsAbsences bool // absences is the whole list, and not edits
}

// DeltaOf returns the change that d makes to a catalog. If d sets the resources, the catalog must be complete.
func DeltaOf(before *wire.Catalog, d *wire.Delta) Change {
	c := Change{
		removed: d.Removed, added: d.Added, before: before.Resources, after: before.Resources,
		absences: d.Absences, setsAbsences: d.SetsAbsences,
	}
	if d.SetsResources { // which changes every offer
		c.removed = slices.Concat(d.Removed, keysOf(before.Functions))
		c.added = before.Apply(d).Functions
		c.after = d.Resources
	}
	return c
}

// ReplacementOf returns the change from one catalog to the next.
func ReplacementOf(before, next *wire.Catalog) Change {
	removed := keysOf(before.Functions)
	if len(removed) > 0 && slices.Equal(before.Resources, next.Resources) {
		kept := make(offerSet)
		kept.add(keysOf(next.Functions))
		removed = slices.DeleteFunc(removed, func(o wire.OfferKey) bool { return kept.has(o.Name, o.Locs) })
	}
	return Change{
		removed: removed, added: next.Functions, before: before.Resources, after: next.Resources,
		absences: next.Absences, setsAbsences: true,
	}
}

func keysOf(offers []wire.Offer) []wire.OfferKey {
	keys := make([]wire.OfferKey, len(offers))
	for i := range offers {
		keys[i] = wire.OfferKey{Name: offers[i].Name, Locs: offers[i].Locs}
	}
	return keys
}
