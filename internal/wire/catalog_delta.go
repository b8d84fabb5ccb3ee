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
	next := &Catalog{Resources: c.Resources, Functions: make([]Offer, 0, len(c.Functions)+len(d.Added))}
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
			d.Resources, d.SetsResources = c.Resources, true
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

// AppendDelta appends d in the catalog encoding. If d exceeds a catalog limit, it returns
// dst unchanged and an *rpcerr.Error. It is safe for concurrent use while d is not
// modified.
func AppendDelta(dst []byte, d *Delta) ([]byte, error) {
	if err := d.validate(); err != nil {
		return dst, catalogError(deltaLabel, err)
	}
	var t tableWriter
	if d.SetsResources {
		t.uvarint(deltaResources)
		t.set(d.Resources)
	} else {
		t.uvarint(0)
		t.set(nil)
	}
	t.keys(d.Removed)
	t.offers(d.Added)
	if d.SetsDepartures {
		t.departures(tagDepartures, d.Departures)
	} else if len(d.Departures) > 0 {
		t.departures(tagDepartureEdits, d.Departures)
	}
	t.certificates(d.Certificates)
	t.slots(d.Added)
	return t.appendTo(dst), nil
}

// DecodeDelta decodes and validates the output of [AppendDelta]. Strings in the result
// alias text. Offers with equal locs share one slice, which must not be modified. Errors
// are of type *rpcerr.Error.
func DecodeDelta(text string) (*Delta, error) {
	return new(tableReader).delta(text)
}

func (d *tableReader) delta(text string) (*Delta, error) {
	d.stringReader = stringReader{label: deltaLabel, rest: text}
	d.tables()
	options := d.uvarint("options")
	if options > deltaResources {
		d.fail("options", "has unknown value %d", options)
	}
	delta := &Delta{SetsResources: options == deltaResources}
	resources := d.set("resources")
	if delta.SetsResources {
		delta.Resources = resources
	}
	delta.Removed = d.keys("removed")
	delta.Added = d.offers("added")
	tags := d.tags()
	delta.Departures = tags.departures
	delta.SetsDepartures = tags.setsDepartures
	delta.Certificates = tags.certificates
	setSlots(delta.Added, tags.slots)
	if err := d.end(); err != nil {
		return nil, err
	}
	if err := delta.validate(); err != nil {
		return nil, catalogError(deltaLabel, err)
	}
	return delta, nil
}

func (t *tableWriter) keys(list []OfferKey) {
	t.uvarint(len(list))
	for i := range list {
		t.str(list[i].Name)
		t.set(list[i].Locs)
	}
}

func (d *tableReader) keys(field string) []OfferKey {
	const minSize = 2
	n := d.count(field, minSize)
	if n == 0 {
		return nil
	}
	list := make([]OfferKey, n)
	for i := range list {
		if list[i].Name, list[i].Locs = d.str(field), d.set(field); d.err != nil {
			return nil
		}
	}
	return list
}
