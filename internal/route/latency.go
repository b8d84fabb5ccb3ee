package route

import (
	"maps"
	"math/bits"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
)

// Latencies tracks call latency per function across all targets. A function is tracked
// from the first P95 call for it; while none is, Record costs one atomic load. The zero
// value is ready to use. It is safe for concurrent use.
type Latencies struct {
	mu         sync.Mutex                            // serializes additions
	byFunction atomic.Pointer[map[string]*histogram] // copied on write
}

// maxTrackedFunctions limits the number of histograms.
const maxTrackedFunctions = 1024

// Record records the duration of a call.
func (l *Latencies) Record(function string, d time.Duration) {
	if h := l.tracked()[function]; h != nil {
		h.add(d)
	}
}

func (l *Latencies) tracked() map[string]*histogram {
	if m := l.byFunction.Load(); m != nil {
		return *m
	}
	return nil
}

// P95 returns the function's 95th percentile latency, or 0 if there are too few samples. The first call starts tracking
// the function, unless maxTrackedFunctions are tracked already, in which case the result stays 0.
func (l *Latencies) P95(function string) time.Duration {
	if h := l.tracked()[function]; h != nil {
		return h.p95()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if before := l.tracked(); len(before) < maxTrackedFunctions && before[function] == nil {
		after := map[string]*histogram{function: new(histogram)}
		maps.Copy(after, before)
		l.byFunction.Store(&after)
	}
	return 0
}

// histogram estimates a percentile of recent durations. With four buckets per doubling,
// the estimate is never too low and at most 25% too high. A sample's weight halves with
// every 64 newer ones. The zero value is empty. It is safe for concurrent use and does not
// allocate.
type histogram struct {
	total   atomic.Int64
	buckets [128]atomic.Uint32
	decayMu sync.Mutex // held to halve the buckets
}

const (
	bucketUnit = 256 // the unit in nanoseconds; all durations below four units share a bucket
	decayAfter = 128 // samples at which all counts are halved
	minSamples = 20  // samples needed for a 95th percentile
)

// bucket returns the index of the bucket of a duration. The highest set bit selects the doubling (octave), and the next
// two bits select one of its four buckets.
func bucket(d time.Duration) int {
	v := max(uint64(max(d, 0))/bucketUnit, 4)
	octave := bits.Len64(v) - 3
	return min(octave*4+int(v>>octave)-4, len(histogram{}.buckets)-1)
}

// bucketEnd returns the exclusive upper bound of bucket i.
func bucketEnd(i int) time.Duration {
	return time.Duration((4+uint64(i%4)+1)<<(i/4)) * bucketUnit
}

// add records a sample.
func (h *histogram) add(d time.Duration) {
	h.buckets[bucket(d)].Add(1)
	total := h.total.Add(1)
	if total < decayAfter {
		return
	}
	if h.decayMu.TryLock() { // otherwise another goroutine is already halving the counts
		defer h.decayMu.Unlock()
		h.decay()
	}
}

// decay halves all counts. It rounds at random: always keeping the odd sample would keep
// one in every bucket forever, and always dropping it would erase the sparse tail.
func (h *histogram) decay() {
	random := rand.Uint64()
	for i := range h.buckets {
		half := (h.buckets[i].Load() + uint32(random>>(i%64)&1)) / 2
		h.buckets[i].Add(-half)
		h.total.Add(-int64(half))
	}
}

// p95 returns the 95th percentile, or 0 if there are too few samples.
func (h *histogram) p95() time.Duration {
	total := h.total.Load()
	if total < minSamples {
		return 0
	}
	rest := total / 20 // samples allowed above the result
	for i := len(h.buckets) - 1; i > 0; i-- {
		rest -= int64(h.buckets[i].Load())
		if rest < 0 {
			return bucketEnd(i)
		}
	}
	return bucketEnd(0)
}
