package departure

import (
	"slices"

	"github.com/mpreg/mpreg/internal/wire"
)

// A Change is a change of a live node's catalog, in one form for deltas and whole catalogs.
type Change struct {
	removed []wire.OfferKey
	added   []wire.Offer

	// A node's resources are locs that apply to all its offers. The removed offers had oldResources, and the added
	// offers have newResources.
	oldResources, newResources []string

	// departures is the catalog's whole list of departures if setsDepartures is true, and otherwise edits of that list.
	departures     []wire.Departure
	setsDepartures bool
}

// DeltaOf returns the change that d makes to a catalog. If d sets the resources, before must have all its functions.
// Otherwise only its resources are read.
func DeltaOf(before *wire.Catalog, d *wire.Delta) Change {
	c := Change{
		removed: d.Removed, added: d.Added, oldResources: before.Resources, newResources: before.Resources,
		departures: d.Departures, setsDepartures: d.SetsDepartures,
	}
	if d.SetsResources { // resources apply to every offer, so all offers count as removed and added again
		c.removed = slices.Concat(d.Removed, keysOf(before.Functions))
		c.added = before.Apply(d).Functions
		c.newResources = d.Resources
	}
	return c
}

// ReplacementOf returns the change from one whole catalog to the next. Every offer of next counts as added. An earlier
// offer counts as removed if next lacks it, or if the resources have changed.
func ReplacementOf(before, next *wire.Catalog) Change {
	removed := keysOf(before.Functions)
	if len(removed) > 0 && slices.Equal(before.Resources, next.Resources) {
		kept := make(offerSet)
		kept.add(keysOf(next.Functions))
		removed = slices.DeleteFunc(removed, func(o wire.OfferKey) bool { return kept.has(o.Name, o.Locs) })
	}
	return Change{
		removed: removed, added: next.Functions, oldResources: before.Resources, newResources: next.Resources,
		departures: next.Departures, setsDepartures: true,
	}
}

func keysOf(offers []wire.Offer) []wire.OfferKey {
	keys := make([]wire.OfferKey, len(offers))
	for i := range offers {
		keys[i] = wire.OfferKey{Name: offers[i].Name, Locs: offers[i].Locs}
	}
	return keys
}
