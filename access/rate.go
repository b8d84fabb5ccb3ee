package access

import (
	"math"
	"sync/atomic"
	"time"
)

// A limiter is a token bucket that starts full. All connections of a caller share one, so its state is atomic
// and needs no lock. It is safe for concurrent use.
type limiter struct {
	perSecond float64
	burst     int
	created   time.Time

	// The bits of a float64: how many tokens must have accrued since created for the bucket to be full again.
	fullAt atomic.Uint64

	reserved atomic.Int64 // tokens that are still in the bucket, but that allow must leave there
}

// roundingSlack keeps a rounding error from costing the last token of a burst.
const roundingSlack = 1e-3

func newLimiter(perSecond float64, burst int) *limiter {
	return &limiter{perSecond: perSecond, burst: burst, created: time.Now()}
}

// allow takes a token, and reports whether there was one.
func (l *limiter) allow() bool { return l.take(false) }

// take takes a token, and reports whether there was one. It always succeeds for a token that was reserved.
func (l *limiter) take(wasReserved bool) bool {
	for {
		bits := l.fullAt.Load()
		accrued := l.accrued()
		fullAt := max(math.Float64frombits(bits), accrued) + 1
		usable := float64(l.burst) - float64(l.reserved.Load())
		empty := fullAt-accrued > usable+roundingSlack // never for an infinite rate, which gives NaN
		if empty && !wasReserved {
			return false
		}
		if l.fullAt.CompareAndSwap(bits, math.Float64bits(fullAt)) {
			return true
		}
	}
}

// accrued returns how many tokens have been added to the bucket since its creation, including those that overflowed.
func (l *limiter) accrued() float64 {
	return l.perSecond * float64(time.Since(l.created)) / float64(time.Second)
}

// reserve sets a token aside for a call that may never be made, and reports whether it did. The caller must then call
// Settle. A reservation only saves time, and should not get other calls rejected. So it needs a bucket that is at
// least half full, and reservations hold at most a tenth of the burst.
func (l *limiter) reserve() bool {
	tooMany := l.reserved.Add(1) > int64(l.burst/10)
	missing := math.Float64frombits(l.fullAt.Load()) - l.accrued()
	if tooMany || missing > float64(l.burst)/2 {
		l.reserved.Add(-1)
		return false
	}
	return true
}

// Settle implements [hook.Permit].
func (l *limiter) Settle(used bool) {
	if used {
		l.take(true)
	}
	l.reserved.Add(-1)
}
