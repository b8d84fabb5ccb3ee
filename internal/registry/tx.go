package registry

import "github.com/mpreg/mpreg/internal/wire"

// Tx gives exclusive access to a registry during [Registry.Update]. All locs must come from
// [LocSet].
type Tx struct {
	registry *Registry
	changed  bool
}

// Update runs f with the registry locked, so that its changes become visible atomically.
func (r *Registry) Update(f func(*Tx)) {
	tx := &Tx{registry: r}
	r.mu.Lock()
	f(tx)
	r.unlock()
	if tx.changed {
		r.notify()
	}
}

// Get returns the function offered with exactly these locs, or nil.
func (tx *Tx) Get(name string, locs []string) *Function {
	if o := tx.registry.exact(name, locs); o != nil {
		return o.Fn
	}
	return nil
}

// Set adds or replaces an offer, or removes it if f is nil.
func (tx *Tx) Set(name string, locs []string, f *Function) {
	r := tx.registry
	if o := r.exact(name, locs); o != nil {
		r.remove(o)
	}
	if f != nil {
		r.add(r.newOffer(name, locs, f))
	}
	tx.changed = true
}

// SetSlots announces how many calls an offer runs at once, if it exists. Unlike Set, it keeps the offer's counters.
func (tx *Tx) SetSlots(name string, locs []string, slots int) {
	o := tx.registry.exact(name, locs)
	if o == nil || o.Target.Slots() == wire.OfferSlots(slots) {
		return
	}
	o.Target.SetSlots(wire.OfferSlots(slots))
	tx.registry.touch(o, true)
	tx.changed = true
}

// MarkVacated records that offers were removed because their last worker exited, and not to retire them.
func (tx *Tx) MarkVacated(offers []wire.OfferKey) {
	for _, o := range offers {
		key := touchKey(o.Name, o.Locs)
		if t, ok := tx.registry.touched[key]; ok {
			t.vacated = true
			tx.registry.touched[key] = t
		}
	}
}

// CheckCapacity returns an error if this many additional offers and locs would overflow the
// catalog.
func (tx *Tx) CheckCapacity(offers, locs int) error {
	return tx.registry.size.checkCapacity(catalogSize{offers, locs})
}
