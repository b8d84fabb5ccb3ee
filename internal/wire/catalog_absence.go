package wire

import (
	"encoding/binary"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// An Absence lists the offers that a provider took with it, so that other nodes can report their shards as missing.
type Absence struct {
	Node, Name string // the ID and name of the provider, or of the node of its worker
	Serial     uint64 // tells apart the absences of one node
	Cause      AbsenceCause
	SinceMS    uint64 // Unix time
	Resources  []string
	Offers     []OfferKey
	Retired    []OfferKey // offers, with their resources, that other providers have since registered or withdrawn
}

// AbsenceCause says how a provider went away. A reader treats an unknown value like NodeLeft.
type AbsenceCause uint64

// The causes of an absence.
const (
	NodeLeft AbsenceCause = iota
	NodeDied
	WorkerExited
)

// MaxAbsences limits the absences in a catalog.
const MaxAbsences = 1 << 10

// tagAbsences is the TLV of a catalog or delta that holds absences. It is odd, so older nodes skip it.
const tagAbsences = 5

// validateAbsences applies the catalog limits to absences. Their locs are counted apart from those of the offers, so
// that they cannot make a full catalog invalid.
func validateAbsences(list []Absence) *rpcerr.Error {
	var b fieldChecker
	b.atMost("absences", len(list), MaxAbsences, "entries")
	for i := 0; i < len(list) && b.err == nil; i++ {
		a := &list[i]
		b.name("absences.node", a.Node)
		b.chars("absences.name", a.Name, MaxName)
		b.names("absences.resources", a.Resources, MaxLocs)
		b.keys("absences.offers", a.Offers)
		b.keys("absences.retired", a.Retired)
	}
	return b.err
}

// absences writes the TLV for list, which uses the same tables as the body.
func (t *tableWriter) absences(list []Absence) {
	start := len(t.body)
	t.uvarint(len(list))
	for i := range list {
		a := &list[i]
		t.str(a.Node)
		t.str(a.Name)
		t.body = binary.AppendUvarint(t.body, a.Serial)
		t.body = binary.AppendUvarint(t.body, uint64(a.Cause))
		t.body = binary.AppendUvarint(t.body, a.SinceMS)
		t.set(a.Resources)
		t.keys(a.Offers)
		t.keys(a.Retired)
	}
	value := t.body[start:]
	t.tlv = binary.AppendUvarint([]byte{tagAbsences}, uint64(len(value)))
	t.tlv = append(t.tlv, value...)
	t.body = t.body[:start]
}

// absences decodes the value of the TLV. Bytes after the list are ignored, so that later versions can add to it.
func (d *tableReader) absences(value string) (list []Absence) {
	const field, minSize = "absences", 8
	rest := d.rest
	d.rest = value
	for n := d.count(field, minSize); n > 0 && d.err == nil; n-- {
		list = append(list, Absence{
			Node: d.str(field), Name: d.str(field),
			Serial: d.uvarint(field), Cause: AbsenceCause(d.uvarint(field)), SinceMS: d.uvarint(field),
			Resources: d.set(field), Offers: d.keys(field), Retired: d.keys(field),
		})
	}
	if d.err == nil {
		d.skipped = d.skipped || d.rest != ""
		d.rest = rest
	}
	return list
}
