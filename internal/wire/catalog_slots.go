package wire

import (
	"math"
	"slices"
)

// tagSlots is the TLV that lists [Offer.Slots] for each offer of a catalog, or each added offer of a delta.
const tagSlots = 11

// OfferSlots returns the [Offer.Slots] for a concurrency limit.
func OfferSlots(limit int) uint16 { return uint16(min(max(limit, 0), math.MaxUint16)) }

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
