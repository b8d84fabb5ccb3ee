package wire

import (
	"encoding/binary"
	"math"
	"slices"
)

// certificates writes a TLV for list, unless that is empty.
func (t *tableWriter) certificates(list []Certificate) {
	if len(list) == 0 {
		return
	}
	start := len(t.body)
	t.uvarint(len(list))
	for _, c := range list {
		t.str(c.Use)
		t.body = binary.AppendUvarint(t.body, c.DueMS)
		t.body = binary.AppendUvarint(t.body, c.ExpiresMS)
	}
	t.moveToTLV(tagCertificates, start)
}

func (d *tableReader) certificates() (list []Certificate) {
	const field, minSize = "certificates", 3
	for n := d.count(field, minSize); n > 0 && d.err == nil; n-- {
		list = append(list, Certificate{Use: d.str(field), DueMS: d.uvarint(field), ExpiresMS: d.uvarint(field)})
	}
	return list
}

// departures writes a TLV for list, which uses the same tables as the body.
func (t *tableWriter) departures(tag byte, list []Departure) {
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
	t.moveToTLV(tag, start)
}

func (d *tableReader) departures() (list []Departure) {
	const field, minSize = "absences", 8
	for n := d.count(field, minSize); n > 0 && d.err == nil; n-- {
		list = append(list, Departure{
			Node: d.str(field), Name: d.str(field),
			Serial: d.uvarint(field), Cause: DepartureCause(d.uvarint(field)), SinceMS: d.uvarint(field),
			Resources: d.set(field), Offers: d.keys(field), Retired: d.keys(field),
		})
	}
	return list
}

func (t *tableWriter) slots(offers []Offer) {
	if !slices.ContainsFunc(offers, func(o Offer) bool { return o.Slots > 0 }) {
		return
	}
	start := len(t.body)
	t.uvarint(len(offers))
	for i := range offers {
		t.uvarint(int(offers[i].Slots))
	}
	t.moveToTLV(tagSlots, start)
}

func (d *tableReader) slots() []uint16 {
	const field = "slots"
	list := make([]uint16, d.count(field, 1))
	for i := range list {
		list[i] = uint16(min(d.uvarint(field), math.MaxUint16))
	}
	return list
}

// setSlots ignores a difference in length, because slots are only a hint for routing.
func setSlots(offers []Offer, slots []uint16) {
	for i := range min(len(offers), len(slots)) {
		offers[i].Slots = slots[i]
	}
}

// tagSlots is the TLV that lists [Offer.Slots] for each offer of a catalog, or each added offer of a delta.
const tagSlots = 11

// tagCertificates is the TLV of a catalog or delta that holds certificates.
const tagCertificates = 9

// The TLVs of a catalog or delta that hold departures.
const (
	tagDepartures     = 5
	tagDepartureEdits = 7 // only in a delta
)
