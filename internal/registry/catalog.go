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
	vacated   bool // its last worker has exited
}

// TakeDelta returns the changes since its last call. The first call starts tracking and returns an
// empty delta, so the caller must then read the full catalog.
func (r *Registry) TakeDelta() *wire.Delta {
	d, _ := r.TakeChanges()
	return d
}

// TakeChanges is TakeDelta, and also returns the offers that are gone because their last worker exited.
func (r *Registry) TakeChanges() (d *wire.Delta, vacated []wire.OfferKey) {
	r.mu.Lock()
	defer r.mu.Unlock()
	d = new(wire.Delta)
	for _, key := range slices.Sorted(maps.Keys(r.touched)) {
		t := r.touched[key]
		switch o := r.exact(t.name, t.locs); {
		case o != nil:
			d.Added = append(d.Added, o.toWire())
		case t.announced:
			d.Removed = append(d.Removed, wire.OfferKey{Name: t.name, Locs: t.locs})
		}
		if t.vacated {
			vacated = append(vacated, wire.OfferKey{Name: t.name, Locs: t.locs})
		}
	}
	r.touched = make(map[string]touchedOffer)
	return d, vacated
}

// Vacated returns the vacated offers that the next TakeChanges will return.
func (r *Registry) Vacated() (vacated []wire.OfferKey) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, t := range r.touched {
		if t.vacated {
			vacated = append(vacated, wire.OfferKey{Name: t.name, Locs: t.locs})
		}
	}
	return vacated
}

// WasAnnounced reports whether an offer that has changed since the last TakeChanges served a function with all of locs then.
func (r *Registry) WasAnnounced(name string, locs []string) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, t := range r.touched {
		if t.announced && t.name == name && !slices.ContainsFunc(locs, func(loc string) bool { return !slices.Contains(t.locs, loc) }) {
			return true
		}
	}
	return false
}

// touch records that o was added or, if announced is set, removed. r.mu must be held.
func (r *Registry) touch(o *Offer, announced bool) {
	if r.touched == nil {
		return
	}
	key := touchKey(o.name, o.Locs)
	if earlier, ok := r.touched[key]; ok {
		announced = earlier.announced
	}
	r.touched[key] = touchedOffer{name: o.name, locs: o.Locs, announced: announced}
}

func touchKey(name string, locs []string) string { return name + "\x00" + locsKey(locs) }

// Catalog returns all offers in wire form, unsorted.
func (r *Registry) Catalog() *wire.Catalog {
	r.mu.RLock()
	defer r.mu.RUnlock()
	catalog := new(wire.Catalog)
	for _, offers := range r.offers {
		for o := range offers.All() {
			catalog.Functions = append(catalog.Functions, o.toWire())
		}
	}
	return catalog
}

// WireOffers returns the entries that [Registry.Catalog] has for one function.
func (r *Registry) WireOffers(name string) []wire.Offer {
	r.mu.RLock()
	defer r.mu.RUnlock()
	offers := r.named(name)
	list := make([]wire.Offer, len(offers))
	for i, o := range offers {
		list[i] = o.toWire()
	}
	return list
}
