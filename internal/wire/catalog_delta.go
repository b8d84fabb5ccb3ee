package wire

import (
	"encoding/binary"
	"slices"
)

// Delta is an incremental update to a [Catalog]. The zero value changes nothing.
type Delta struct {
	Resources      []string // replaces Catalog.Resources if SetsResources is true
	SetsResources  bool
	Removed        []OfferKey
	Added          []Offer     // each replaces any existing offer with the same key
	Departures     []Departure // replaces Catalog.Departures if SetsDepartures is true; otherwise see editDepartures
	SetsDepartures bool
	Certificates   []Certificate // replaces Catalog.Certificates unless it is empty
}

// OfferKey uniquely identifies an offer within a catalog. The order of Locs is
// significant, so the offering node sorts them.
type OfferKey struct {
	Name string
	Locs []string
}

// Apply returns the result of applying d to c. The result aliases both but modifies
// neither, so Apply is safe for concurrent use.
//
// Existing and replaced offers keep their order, and new offers are appended. Removing a
// missing offer is a no-op, and an offer that is both removed and added is kept. The
// result may exceed the catalog limits, in which case AppendCatalog rejects it.
func (c *Catalog) Apply(d *Delta) *Catalog {
	const removed, done = -1, -2
	var scratch []byte
	changes := make(map[string]int, len(d.Removed)+len(d.Added)) // an index in Added, or removed or done
	for i := range d.Removed {
		scratch = appendKey(scratch[:0], d.Removed[i].Name, d.Removed[i].Locs)
		changes[string(scratch)] = removed
	}
	for i := range d.Added {
		scratch = appendKey(scratch[:0], d.Added[i].Name, d.Added[i].Locs)
		changes[string(scratch)] = i
	}
	next := &Catalog{Resources: c.Resources, Functions: c.Functions, Weight: c.Weight}
	next.Departures = d.Departures
	if !d.SetsDepartures {
		next.Departures = editDepartures(c.Departures, d.Departures)
	}
	if d.SetsResources {
		next.Resources = d.Resources
	}
	next.Certificates = c.Certificates
	if len(d.Certificates) > 0 {
		next.Certificates = d.Certificates
	}
	if len(changes) == 0 {
		return next
	}
	next.Functions = make([]Offer, 0, len(c.Functions)+len(d.Added))
	add := func(o Offer) {
		scratch = appendKey(scratch[:0], o.Name, o.Locs)
		i, changed := changes[string(scratch)]
		if changed && i >= 0 {
			o = d.Added[i]
			changes[string(scratch)] = done
		}
		if !changed || i >= 0 {
			next.Functions = append(next.Functions, o)
		}
	}
	for _, o := range c.Functions {
		add(o)
	}
	for _, o := range d.Added {
		add(o)
	}
	return next
}

// MergeDeltas returns a single delta equivalent to applying deltas in order. The result
// aliases the inputs, which are not modified.
func MergeDeltas(deltas []*Delta) *Delta {
	if len(deltas) == 1 {
		return deltas[0]
	}
	d := new(Delta)
	d.Departures, d.SetsDepartures = mergeDepartures(deltas)
	var scratch []byte
	added := make(map[string]int) // index in d.Added, or -1 if removed
	for _, c := range deltas {
		if c.SetsResources {
			d.Resources = c.Resources
			d.SetsResources = true
		}
		if len(c.Certificates) > 0 {
			d.Certificates = c.Certificates
		}
		for _, key := range c.Removed {
			scratch = appendKey(scratch[:0], key.Name, key.Locs)
			if i, ok := added[string(scratch)]; ok && i >= 0 {
				d.Added[i].Name = "" // deleted below
			}
			if i, ok := added[string(scratch)]; !ok || i >= 0 {
				d.Removed = append(d.Removed, key)
			}
			added[string(scratch)] = -1
		}
		for _, o := range c.Added {
			scratch = appendKey(scratch[:0], o.Name, o.Locs)
			if i, ok := added[string(scratch)]; ok && i >= 0 {
				d.Added[i] = o
				continue
			}
			added[string(scratch)] = len(d.Added)
			d.Added = append(d.Added, o)
		}
	}
	d.Added = slices.DeleteFunc(d.Added, func(o Offer) bool { return o.Name == "" })
	return d
}

// appendKey appends an unambiguous encoding of an offer's key.
func appendKey(dst []byte, name string, locs []string) []byte {
	dst = append(binary.AppendUvarint(dst, uint64(len(name))), name...)
	for _, loc := range locs {
		dst = append(binary.AppendUvarint(dst, uint64(len(loc))), loc...)
	}
	return dst
}
