package registry

import (
	"maps"
	"slices"

	"github.com/mpreg/mpreg/internal/wire"
)

// touchedOffer identifies an offer that may have changed.
type touchedOffer struct {
	name      string
	locs      []string
	announced bool // it existed at the last TakeDelta
}

// TakeDelta returns the changes since its last call. The first call starts tracking and returns an
// empty delta, so the caller must then read the full catalog.
func (r *Registry) TakeDelta() *wire.Delta {
	r.mu.Lock()
	defer r.mu.Unlock()
	d := new(wire.Delta)
	for _, key := range slices.Sorted(maps.Keys(r.touched)) {
		t := r.touched[key]
		switch o := r.exact(t.name, t.locs); {
		case o != nil:
			d.Added = append(d.Added, o.toWire())
		case t.announced:
			d.Removed = append(d.Removed, wire.OfferKey{Name: t.name, Locs: t.locs})
		}
	}
	r.touched = make(map[string]touchedOffer)
	return d
}

// touch records that o was added or, if announced is set, removed. r.mu must be held.
func (r *Registry) touch(o *Offer, announced bool) {
	if r.touched == nil {
		return
	}
	key := o.name + "\x00" + locsKey(o.Locs)
	if _, ok := r.touched[key]; !ok {
		r.touched[key] = touchedOffer{o.name, o.Locs, announced}
	}
}

// Catalog returns all offers in wire form, unsorted.
func (r *Registry) Catalog() *wire.Catalog {
	r.mu.RLock()
	defer r.mu.RUnlock()
	catalog := new(wire.Catalog)
	for _, offers := range r.offers {
		for _, o := range offers.all {
			catalog.Functions = append(catalog.Functions, o.toWire())
		}
	}
	return catalog
}
