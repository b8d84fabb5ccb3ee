package diagnosis

import (
	"slices"
	"time"
)

// A Histogram counts calls by their latency, in the buckets of [mpreg.Activity.Took].
type Histogram []int64

const maxBuckets = 34

// lowerBound returns the shortest latency in a bucket.
func lowerBound(bucket int) time.Duration {
	if bucket <= 0 {
		return 0
	}
	return time.Microsecond << (bucket - 1)
}

// Count returns the number of calls.
func (h Histogram) Count() (n int64) {
	for _, calls := range h {
		n += calls
	}
	return n
}

// Quantile returns the latency that a share of the calls stayed below, or 0 if there are none.
func (h Histogram) Quantile(share float64) time.Duration {
	left := share * float64(h.Count())
	for i, calls := range h {
		if calls > 0 && left <= float64(calls) {
			width := lowerBound(i+1) - lowerBound(i)
			return lowerBound(i) + time.Duration(float64(width)*left/float64(calls))
		}
		left -= float64(calls)
	}
	return 0
}

func (h Histogram) median() time.Duration { return h.Quantile(0.5) }

// fastest returns a latency that the fastest call stayed below.
func (h Histogram) fastest() time.Duration {
	return lowerBound(slices.IndexFunc(h, func(calls int64) bool { return calls > 0 }) + 1)
}

// plus adds other to h, and may reuse the memory of h.
func (h Histogram) plus(other Histogram) Histogram {
	for i, calls := range other[:min(len(other), maxBuckets)] {
		if i == len(h) {
			h = append(h, 0)
		}
		h[i] += calls
	}
	return h
}

// minus returns the calls since an earlier state of h. It reports false if h has started again since then.
func (h Histogram) minus(earlier Histogram) (Histogram, bool) {
	rest := slices.Clone(h)
	for i, calls := range earlier {
		if i >= len(rest) || rest[i] < calls {
			return nil, false
		}
		rest[i] -= calls
	}
	return rest, true
}
