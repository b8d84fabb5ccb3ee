package health

import "time"

// A Threshold is the share of a function's calls that may have some outcome before that is a problem.
type Threshold struct {
	Ratio float64

	// Evidence is the required [Share.Evidence]. It is high where healthy functions come close to Ratio.
	Evidence float64

	// RecoveryEvidence is the evidence that ends a problem. Where few calls are affected, evidence takes long to collect.
	RecoveryEvidence float64
}

// Sustained returns the threshold that a problem must keep exceeding, once it has exceeded t.
func (t Threshold) Sustained() Threshold { return Threshold{Ratio: 0.7 * t.Ratio} }

var (
	// FaultThreshold applies to the errors that no healthy system has, such as panics and timeouts.
	FaultThreshold = Threshold{Ratio: 0.01, Evidence: 4, RecoveryEvidence: 5}

	// ErrorThreshold applies to other errors. They may stand for a broken database, but also for a user's typing mistake.
	ErrorThreshold = Threshold{Ratio: 0.1, Evidence: 9, RecoveryEvidence: 12}

	// CriticalThreshold makes errors of either kind an outage. Its RecoveryEvidence is high, so that a few lucky calls do
	// not lower the severity. An outage also ends when the errors have recovered by ErrorThreshold.
	CriticalThreshold = Threshold{Ratio: 0.25, Evidence: 6, RecoveryEvidence: 24}

	// SlowThreshold applies to [SlowCalls]. It is high, because a batch job may add many long calls without delaying others.
	SlowThreshold = Threshold{Ratio: 2.0 / 3, Evidence: 5, RecoveryEvidence: 8}
)

const (
	// MinCalls is the fewest affected calls that exceed any [Threshold].
	MinCalls = 5

	// MinBaseline is the fewest calls that show how long a function normally takes.
	MinBaseline = 20

	// A latency is slow if it is SlowFactor times the baseline, and SlowMargin more. The factor is two buckets of a [Histogram].
	SlowFactor = 4
	SlowMargin = 50 * time.Millisecond

	// TailQuantile is the quantile of a baseline up to which long calls are normal.
	TailQuantile = 0.99

	// A call may be hung if it has made no progress for hungAfter, and for hungFactor times the tail of its baseline.
	hungAfter  = time.Minute
	hungFactor = 10
)

// SlowFrom returns the lowest latency that is much higher than a baseline's median.
func SlowFrom(median time.Duration) time.Duration { return max(SlowFactor*median, median+SlowMargin) }

// SlowCalls returns the share of the calls that are much slower than the baseline's median, and also beyond its tail. The
// second condition accepts a new mix of known calls, such as the many misses of a cold cache.
func SlowCalls(calls, baseline Histogram) Share {
	if baseline.Count() < MinBaseline {
		return ShareOf(0, calls.Count())
	}
	return calls.Above(beyondTail(baseline))
}

// ShiftedFrom returns the latency from which a call counts toward a slowdown of all calls. Unlike the limit of [SlowCalls], it
// may lie within the baseline's tail, which can reach ten times its median. Only time can tell such a slowdown from a cache
// that is warming up. calls must be enough to show the shape of the current latencies.
func ShiftedFrom(calls, baseline Histogram) time.Duration {
	// If only one end of the range has moved, the mix of calls has changed: a batch job has begun, or short calls have stopped.
	const shortCalls, longCalls = 0.2, 0.97
	shortMoved := calls.Quantile(shortCalls) >= 3*baseline.Quantile(shortCalls)
	longMoved := calls.Quantile(longCalls) >= 2*baseline.Quantile(TailQuantile)
	tailIsKnown := baseline.Count() >= 5*MinBaseline
	if !shortMoved || !longMoved || !tailIsKnown {
		return beyondTail(baseline)
	}
	return SlowFrom(baseline.Quantile(1 - SlowThreshold.Ratio)) // with two peaks, the median may lie in the upper one
}

func beyondTail(baseline Histogram) time.Duration {
	return max(SlowFrom(baseline.Median()), baseline.Quantile(TailQuantile))
}

// IsHung reports whether a call that has made no progress for some time may be hung. Without a baseline, a hung call
// cannot be distinguished from a long job.
func IsHung(stalled time.Duration, baseline Histogram) bool {
	return baseline.Count() >= MinBaseline && stalled >= max(hungAfter, hungFactor*baseline.Quantile(TailQuantile))
}
