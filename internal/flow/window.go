package flow

import "time"

// A window is refilled whenever a quarter of it has been consumed. The time that this took, from the first of
// those items, shows how long the whole window lasts. If that is less than two round trips, the window
// grows to last four, as soon as the reader runs out of items. If it is more than sixteen, the window halves.
// A slow reader, a slow producer and a saturated network all take long, so none of them makes it grow.
const (
	refillsPerWindow = 4

	// A short burst overstates the rate, so a window grows in steps. They are larger if the sender has run out of credit.
	maxGrowth        = 4
	maxStalledGrowth = 64
)

// maxLocal limits a window until its round trip is known to exceed minRoundTrip. More would only outgrow the CPU's cache.
var maxLocal = Amount{Items: 8 << 10, Bytes: 2 << 20}

// window is the receiver's account of a stream's credit.
type window struct {
	initial Amount // a part that is 0 is unlimited
	size    Amount
	wanted  Amount // the size to grow to; zero if there is none

	credit     Amount // granted, and not used by the items that have arrived
	unconsumed Amount // arrived, and not consumed
	consumed   Amount // since the last refill

	downstream int    // windows after this one that the consumed items have not filled yet
	filled     Amount // of the next of them

	began     time.Time // when the first item after the last refill was handed to the reader; zero before
	roundTrip roundTrip
}

// arrive counts an item. It reports false if the sender had no credit for it.
func (w *window) arrive(item Amount) bool {
	if !w.credit.allows(w.initial) {
		return false
	}
	w.roundTrip.arrive(item, w.initial)
	w.credit = w.credit.minus(item)
	w.unconsumed = w.unconsumed.plus(item)
	return true
}

// publish notes that the reader has got an item.
func (w *window) publish() {
	if w.began.IsZero() {
		w.began = time.Now()
	}
}

// consume counts an item that the reader is done with, and reports whether a refill is due.
func (w *window) consume(item Amount) bool {
	w.unconsumed = w.unconsumed.minus(item)
	w.consumed = w.consumed.plus(item)
	if w.downstream > 0 {
		w.fillDownstream(item)
	}
	return due(w.consumed.Items, w.size.Items) || due(w.consumed.Bytes, w.size.Bytes)
}

func (w *window) fillDownstream(item Amount) {
	w.filled = w.filled.plus(item)
	if !w.initial.minus(w.filled).allows(w.initial) {
		w.downstream--
		w.filled = Amount{}
	}
}

func due(consumed, size int64) bool { return size > 0 && consumed*refillsPerWindow >= size }

// assess compares the size with the rate of consumption since the last refill. It shrinks the window, or sets wanted.
func (w *window) assess() {
	roundTrips := float64(time.Since(w.began)) / float64(w.roundTrip.estimate())
	limit := Amount{MaxItems, MaxBytes}
	if w.roundTrip.estimate() == minRoundTrip {
		limit = maxLocal
	}
	w.wanted = Amount{
		Items: resize(w.size.Items, w.consumed.Items, roundTrips, w.initial.Items, limit.Items),
		Bytes: resize(w.size.Bytes, w.consumed.Bytes, roundTrips, w.initial.Bytes, limit.Bytes),
	}
	w.size = Amount{min(w.size.Items, w.wanted.Items), min(w.size.Bytes, w.wanted.Bytes)}
	if w.wanted == w.size {
		w.wanted = Amount{}
	}
}

// nextSize returns the size to grow to, now that the reader has run out of items. A relay reads in bursts,
// whenever it gets credit itself, so its rate never justifies a large step.
func (w *window) nextSize(relay bool) Amount {
	if !relay && w.roundTrip.senderStalled(w.initial) {
		return w.wanted
	}
	return Amount{min(w.wanted.Items, maxGrowth*w.size.Items), min(w.wanted.Bytes, maxGrowth*w.size.Bytes)}
}

// resize returns the new size of one part of a window, of which consumed was used in the given number of round trips.
func resize(size, consumed int64, roundTrips float64, least, most int64) int64 {
	lasts := roundTrips * float64(size) / float64(max(consumed, 1))
	switch {
	case lasts < 2 && due(consumed, size) && size < most:
		return min(int64(float64(size)*min(4/lasts, maxStalledGrowth)), most)
	case lasts > 16:
		return max(size/2, least)
	}
	return size
}

// refill returns the credit that fills the window. After the window has shrunk, there may be none.
func (w *window) refill() Amount {
	grant := w.size.minus(w.outstanding()).positive()
	if w.initial.Items == 0 {
		grant.Items = 0
	}
	if w.initial.Bytes == 0 {
		grant.Bytes = 0
	}
	if grant.allows(w.initial) && w.credit.plus(grant).allows(w.initial) { // otherwise the sender may need a later one
		w.roundTrip.begin(w.credit)
	}
	w.credit = w.credit.plus(grant)
	w.consumed = Amount{}
	w.began = time.Time{}
	return grant
}

// outstanding returns what the receiver must be able to hold.
func (w *window) outstanding() Amount { return w.credit.plus(w.unconsumed) }
