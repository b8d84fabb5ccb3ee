package registry

import (
	"sync/atomic"
	"time"
)

// latency is how long the calls of a function take at this node. If several calls end at once, one of them
// may be lost.
type latency struct {
	typical atomic.Int64 // half of the calls take longer, in nanoseconds; 0 if none has ended
	steady  atomic.Int32 // grows with each brief call, and falls with each long one
}

const (
	// wakeUp is about what a caller waits for the goroutine to which its call is handed.
	wakeUp = 20 * time.Microsecond

	// longCall is the time above which a call is long. An interrupt or a cold cache makes any call take some
	// tens of microseconds, and says nothing of its function.
	longCall = 100 * time.Microsecond

	// mostTypical bounds what the calls behind it wait for a brief function that the goroutine runs
	// which reads the link. That goroutine then gets through 100,000 calls a second at least.
	mostTypical = 10 * time.Microsecond

	// A function counts as brief from minSteady brief calls on, and no longer if more than one call in so
	// many is long: such a call holds up all that come behind it, for up to two milliseconds.
	minSteady = 32
	maxSteady = 3 * minSteady
)

// add adds a call.
func (p *latency) add(took time.Duration) {
	before, steady := p.typical.Load(), p.steady.Load()
	switch step := before/16 + 1; {
	case before == 0:
		p.typical.Store(max(int64(took), 1))
	case int64(took) > before:
		p.typical.Store(before + step)
	default:
		p.typical.Store(max(before-step, 1))
	}
	if took > longCall {
		p.steady.Store(max(steady-minSteady, 0))
	} else if steady < maxSteady {
		p.steady.Store(steady + 1)
	}
}

// Inlinable reports whether the goroutine that reads a link should call the function. alone says that no
// other call of the link is there to be delayed.
func (f *Function) Inlinable(alone bool) bool {
	most := mostTypical
	if alone {
		most = wakeUp
	}
	return f.latency.steady.Load() >= minSteady && f.latency.typical.Load() < int64(most) &&
		f.External == nil && f.Semaphore == nil && !f.Lists && !f.Typed.Streams()
}
