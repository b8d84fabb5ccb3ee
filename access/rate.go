package access

import (
	"math"
	"sync/atomic"
	"time"
)

// A limiter is a token bucket that starts full. All connections of a caller share one, so its state is a single word
// and needs no lock. It is safe for concurrent use.
type limiter struct {
	perSecond float64
	burst     int
	created   time.Time

	// The bits of a float64: how many tokens must have accrued since created for the bucket to be full again.
	fullAt atomic.Uint64
}

// roundingSlack keeps a rounding error from costing the last token of a burst.
const roundingSlack = 1e-3

func newLimiter(perSecond float64, burst int) *limiter {
	return &limiter{perSecond: perSecond, burst: burst, created: time.Now()}
}

// allow takes a token, and reports whether there was one.
func (l *limiter) allow() bool {
	for {
		bits := l.fullAt.Load()
		accrued := l.perSecond * float64(time.Since(l.created)) / float64(time.Second)
		fullAt := max(math.Float64frombits(bits), accrued) + 1
		if fullAt-accrued > float64(l.burst)+roundingSlack { // never for an infinite rate, which gives NaN
			return false
		}
		if l.fullAt.CompareAndSwap(bits, math.Float64bits(fullAt)) {
			return true
		}
	}
}
