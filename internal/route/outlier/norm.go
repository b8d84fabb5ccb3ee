package outlier

import (
	"slices"
	"time"
)

const (
	// MaxPeers is the most providers that a Norm is computed from.
	MaxPeers = 8

	// A peer whose failure rate exceeds brokenRate is left out of the norm. Otherwise a broken majority would make
	// failing look normal.
	brokenRate = 3.0 / 4
)

// A Norm is the median behavior of a provider's peers, the other providers that could run its calls. A median limits
// ejection: a minority that responds at once or accepts any input cannot make the majority look bad. For example, peers
// that take 1, 10 and 12 ms have a norm of 10 ms. The zero value has no peers.
type Norm struct {
	duration    time.Duration // the median baseline latency, or 0 if unknown
	failureRate float64
	oldest      int64 // when the first of the peers appeared
}

// NormOf returns the norm of at most MaxPeers functions. It skips peers that are broken or have no measured success. Of
// two middle values it takes the higher, which is more lenient to the provider being judged.
func NormOf(peers []*Function) (n Norm) {
	durations := make([]time.Duration, 0, MaxPeers)
	rates := make([]float64, 0, MaxPeers)
	for _, f := range peers {
		h := f.history.Load()
		if h == nil || h.baseline.Load() == 0 || h.rates[failed].load() > brokenRate {
			continue
		}
		if len(durations) == 0 || f.addedAt < n.oldest {
			n.oldest = f.addedAt
		}
		durations = append(durations, f.BaselineLatency())
		rates = append(rates, h.rates[failed].load())
	}
	if len(durations) > 0 {
		slices.Sort(durations)
		slices.Sort(rates)
		n.duration = durations[len(durations)/2]
		n.failureRate = rates[len(rates)/2]
	}
	return n
}

// Including returns n with its duration raised to the baseline latency of f, if that is higher. It accounts for a peer
// f that n was computed without.
func (n Norm) Including(f *Function) Norm {
	n.duration = max(n.duration, f.BaselineLatency())
	return n
}

// Outpaces reports whether f is several times as fast as its peers.
func (f *Function) Outpaces(n Norm) bool {
	return f.BaselineLatency() > 0 && SlowFactor*f.BaselineLatency() < n.duration
}
