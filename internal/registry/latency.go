package registry

import (
	"sync/atomic"
	"time"
)

// latency is how long the calls of a function take at this node. If several calls end at once, one of them
// may be lost.
type latency struct {
	median atomic.Int64 // half of the calls take longer, in nanoseconds; 0 if none has ended
	score  atomic.Int32 // grows with each brief call, and falls with each long one
}

const (
	// handoffCost is about what a caller waits for the goroutine to which its call is handed.
	handoffCost = 20 * time.Microsecond

	// slowCall is the time above which a call is long. An interrupt or a cold cache makes any call take some
	// tens of microseconds, and says nothing of its function.
	slowCall = 100 * time.Microsecond

	// maxInlineMedian bounds what the calls behind it wait for a brief function that the goroutine runs
	// which reads the link. That goroutine then gets through 100,000 calls a second at least.
	maxInlineMedian = 10 * time.Microsecond

	// A function counts as brief from minSteady brief calls on, and no longer if more than one call in so
	// many is long: such a call holds up all that come behind it, for up to two milliseconds.
	minInlineScore = 32
	maxScore       = 3 * minInlineScore
)

// add adds a call.
func (l *latency) add(d time.Duration) {
	median, score := l.median.Load(), l.score.Load()
	switch step := median/16 + 1; {
	case median == 0:
		l.median.Store(max(int64(d), 1))
	case int64(d) > median:
		l.median.Store(median + step)
	default:
		l.median.Store(max(median-step, 1))
	}
	if d > slowCall {
		l.score.Store(max(score-minInlineScore, 0))
	} else if score < maxScore {
		l.score.Store(score + 1)
	}
}

// Inlinable reports whether the goroutine that reads a link should call the function. alone says that no
// other call of the link is there to be delayed.
func (f *Function) Inlinable(alone bool) bool {
	limit := maxInlineMedian
	if alone {
		limit = handoffCost
	}
	return f.latency.score.Load() >= minInlineScore && f.latency.median.Load() < int64(limit) &&
		f.External == nil && f.Semaphore == nil && !f.Lists && !f.Typed.Streams()
}
