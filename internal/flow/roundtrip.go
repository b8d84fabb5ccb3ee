package flow

import "time"

const (
	// minRoundTrip also stands for the scheduling delays of a busy machine, which exceed a local round trip.
	minRoundTrip = 2 * time.Millisecond
	maxRoundTrip = time.Second

	// pauseFactor times the usual time between items is a pause.
	pauseFactor = 4
)

// roundTrip measures the time from a grant to the first item that depends on it. If the items paused just before that
// one, the sender was waiting for the grant, and the time is a round trip. Otherwise it is only an upper bound.
type roundTrip struct {
	known time.Duration // 0 before the first measurement

	grantedAt   time.Time // zero unless a measurement is running
	earlier     Amount    // credit of earlier grants that is still unused
	items       int64     // that have used it
	exhaustedAt time.Time // when the last of them arrived
}

// begin starts a measurement unless one is running. earlier is the credit before the grant.
func (r *roundTrip) begin(earlier Amount) {
	if r.grantedAt.IsZero() {
		now := time.Now()
		*r = roundTrip{known: r.known, grantedAt: now, earlier: earlier, exhaustedAt: now}
	}
}

// arrive counts an item. A part that is 0 in limits is unlimited.
func (r *roundTrip) arrive(item, limits Amount) {
	if r.grantedAt.IsZero() {
		return
	}
	if !r.earlier.allows(limits) {
		r.end()
		return
	}
	r.items++
	if r.earlier = r.earlier.minus(item); !r.earlier.allows(limits) {
		r.exhaustedAt = time.Now()
	}
}

// senderStalled reports whether the sender has used all its credit, and no item shows that it has received more.
func (r *roundTrip) senderStalled(limits Amount) bool {
	return !r.grantedAt.IsZero() && !r.earlier.allows(limits)
}

func (r *roundTrip) end() {
	now := time.Now()
	usualGap := r.exhaustedAt.Sub(r.grantedAt) / time.Duration(max(r.items, 1))
	paused := now.Sub(r.exhaustedAt) > pauseFactor*usualGap
	if took := min(now.Sub(r.grantedAt), maxRoundTrip); paused || r.known == 0 || took < r.known {
		r.known = max(took, minRoundTrip)
	}
	r.grantedAt = time.Time{}
}

func (r *roundTrip) estimate() time.Duration { return max(r.known, minRoundTrip) }
