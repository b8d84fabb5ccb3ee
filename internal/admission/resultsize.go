package admission

import (
	"hash/maphash"
	"sync/atomic"
	"time"
)

// Bounds of [Controller.LargeResult].
const (
	minLargeResult = 4 << 10
	maxLargeResult = 64 << 10
)

// LargeResult returns the size from which a result counts against the memory limit. Smaller results
// are limited by their number: a full link of them fits the client's budget.
func (c *Controller) LargeResult() int64 {
	cfg := &c.node.Config
	size := cfg.MaxInFlightBytes / clientResultDivisor / int64(max(cfg.MaxInFlightPerLink, 1))
	return min(max(size, minLargeResult), maxLargeResult)
}

// IsLargeResult reports whether size is at least LargeResult. It is cheap for small sizes.
func (c *Controller) IsLargeResult(size int64) bool {
	return size >= minLargeResult && size >= c.LargeResult()
}

// An estimate describes a function's large results. The size is 0 if its results are small.
type estimate struct {
	size    int64
	elapsed time.Duration // until the result
	faded   int64         // the number of the fadePeriod in which quick results last lowered the size
}

// fadePeriod is the time in which all quick small results count as one. A burst of calls returns any number of them
// before its first slow call arrives, which then still needs the estimate.
const fadePeriod = time.Millisecond

// isQuick reports whether a result came much sooner than the large ones do.
func (e estimate) isQuick(elapsed time.Duration) bool { return elapsed < e.elapsed/quickRound }

// afterQuick returns the estimate after a quick small result.
func (e estimate) afterQuick() estimate {
	if period := time.Now().UnixNano() / int64(fadePeriod); period != e.faded {
		e.size = fade(e.size)
		e.faded = period
	}
	return e
}

func (e estimate) max(other estimate) estimate {
	e.size = max(e.size, other.size)
	e.elapsed = max(e.elapsed, other.elapsed)
	return e
}

// A functionKey is the hash of a function's name.
type functionKey uint64

var functionSeed = maphash.MakeSeed()

func keyOf(function string) functionKey { return functionKey(maphash.String(functionSeed, function)) }

// resultSizes remembers which functions have been called by any client, and an estimate for those with large results.
// Its memory is fixed, so functions may be confused: one may evict another's estimate, or pass for called.
// The zero value is empty. get may be called concurrently with set.
type resultSizes struct {
	called [1024]atomic.Uint64 // a bit set
	large  [512]struct{ function, size, elapsed, faded atomic.Int64 }
}

func (r *resultSizes) get(key functionKey) (e estimate, called bool) {
	if slot := &r.large[key%functionKey(len(r.large))]; slot.function.Load() == int64(key) {
		return estimate{slot.size.Load(), time.Duration(slot.elapsed.Load()), slot.faded.Load()}, true
	}
	word, bit := r.calledBit(key)
	return estimate{}, word.Load()&bit != 0
}

// isSmall reports whether a function has been called, and has no large results.
func (r *resultSizes) isSmall(key functionKey) bool {
	e, called := r.get(key)
	return called && e.size == 0
}

func (r *resultSizes) set(key functionKey, e estimate) {
	word, bit := r.calledBit(key)
	word.Or(bit)
	switch slot := &r.large[key%functionKey(len(r.large))]; {
	case e.size > 0:
		slot.size.Store(e.size)
		slot.elapsed.Store(int64(e.elapsed))
		slot.faded.Store(e.faded)
		slot.function.Store(int64(key))
	case slot.function.Load() == int64(key):
		slot.function.Store(0)
	}
}

func (r *resultSizes) calledBit(key functionKey) (word *atomic.Uint64, bit uint64) {
	return &r.called[key>>6%functionKey(len(r.called))], 1 << (key % 64)
}
