package outlier

import (
	"slices"
	"time"
)

const (
	// MaxPeers is the most providers that a Norm is computed from.
	MaxPeers = 8

	// A provider with a higher failure rate than brokenRate is broken, and excuses no other provider.
	brokenRate = 3.0 / 4
)

// A Norm is the median behavior of a provider's peers. It bounds ejection: a minority that responds at once or accepts
// any input does not move the median, and so cannot make the majority look bad. The zero value knows no peers.
type Norm struct {
	duration    time.Duration // 0 if unknown
	failureRate float64
	oldest      int64 // when the first of the peers appeared
}

// NormOf returns the norm of at most MaxPeers functions. Of two middle values, it takes the worse.
func NormOf(peers []*Function) (n Norm) {
	durations := make([]time.Duration, 0, MaxPeers)
	rates := make([]float64, 0, MaxPeers)
	for _, f := range peers {
		h := f.history.Load()
		if h == nil || h.usual.Load() == 0 || h.rates[failed].load() > brokenRate {
			continue
		}
		if len(durations) == 0 || f.addedAt < n.oldest {
			n.oldest = f.addedAt
		}
		durations = append(durations, f.Usual())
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

// Including returns n with a duration of at least that of f, for a function that n has left out.
func (n Norm) Including(f *Function) Norm {
	n.duration = max(n.duration, f.Usual())
	return n
}

// Outpaces reports whether f is several times as fast as its peers.
func (f *Function) Outpaces(n Norm) bool { return f.Usual() > 0 && slowFactor*f.Usual() < n.duration }
