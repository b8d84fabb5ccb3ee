package wire

import (
	"encoding/binary"
	"strings"
)

// AppendCatalog appends the gossip encoding of c. Repeated names, locs and signatures take
// one or two bytes, and invalid UTF-8 is replaced. If c exceeds a limit, AppendCatalog
// returns dst unchanged and an *rpcerr.Error. It is safe for concurrent use while c is not
// modified.
func AppendCatalog(dst []byte, c *Catalog) ([]byte, error) {
	if err := c.validate(); err != nil {
		return dst, catalogError(catalogLabel, err)
	}
	var t tableWriter
	t.set(c.Resources)
	t.offers(c.Functions)
	if len(c.Departures) > 0 {
		t.departures(tagDepartures, c.Departures)
	}
	t.certificates(c.Certificates)
	t.slots(c.Functions)
	t.weight(c.Weight)
	return t.appendTo(dst), nil
}

// DecodeCatalog decodes and validates the output of [AppendCatalog]. Strings in the result
// alias text. Offers with equal locs share one slice, which must not be modified. Errors
// are of type *rpcerr.Error.
func DecodeCatalog(text string) (*Catalog, error) {
	return new(tableReader).catalog(text)
}

func (d *tableReader) catalog(text string) (*Catalog, error) {
	d.stringReader = stringReader{label: catalogLabel, rest: text}
	d.tables()
	c := &Catalog{Resources: d.set("resources"), Functions: d.offers("functions")}
	tags := d.tags()
	c.Departures = tags.departures
	c.Certificates = tags.certificates
	c.Weight = tags.weight
	setSlots(c.Functions, tags.slots)
	if err := d.end(); err != nil {
		return nil, err
	}
	if err := c.validate(); err != nil {
		return nil, catalogError(catalogLabel, err)
	}
	return c, nil
}

// offers writes a list of offers.
func (t *tableWriter) offers(list []Offer) {
	t.uvarint(len(list))
	for i := range list {
		o := &list[i]
		t.str(o.Name)
		t.set(o.Locs)
		t.str(o.markedSignature())
		t.str(o.Doc)
		t.body = binary.AppendUvarint(t.body, o.options())
	}
}

// markedSignature returns the signature as it is encoded.
func (o *Offer) markedSignature() string {
	if o.Declared {
		return declaredPrefix + o.Signature
	}
	return o.Signature
}

// options returns the offer's option bits.
func (o *Offer) options() uint64 {
	options := uint64(o.Fingerprint)<<offerFingerprintShift | uint64(o.Names)<<offerNamesShift | uint64(o.Input)<<offerInputShift
	if o.Idempotent {
		options |= offerIdempotent
	}
	if o.Sharded {
		options |= offerSharded
	}
	return options
}

func (d *tableReader) offers(field string) []Offer {
	const minSize = 5
	n := d.count(field, minSize)
	if n == 0 {
		return nil
	}
	list := make([]Offer, n)
	for i := range list {
		o := &list[i]
		o.Name = d.str(field)
		o.Locs = d.set(field)
		o.Signature = d.str(field)
		o.Doc = d.str(field)
		o.Signature, o.Declared = strings.CutPrefix(o.Signature, declaredPrefix)
		options := d.uvarint(field)
		o.Idempotent = options&offerIdempotent != 0
		o.Fingerprint = uint32(options >> offerFingerprintShift)
		o.Sharded = options&offerSharded != 0
		o.Names = uint8(options >> offerNamesShift)
		o.Input = OfferInput(options>>offerInputShift) & offerInputBits
		d.skipped = d.skipped || options&^knownOfferOptions != 0
		if d.err != nil {
			return nil
		}
	}
	return list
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
		list[i].Name, list[i].Locs = d.str(field), d.set(field)
		if d.err != nil {
			return nil
		}
	}
	return list
}
