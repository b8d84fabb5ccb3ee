package symptom

import (
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/testkit"
)

// TestCancellations cancels calls at random, with another probability from the fifth minute on.
func TestCancellations(t *testing.T) {
	testkit.Slow(t)
	const minute, onset = time.Minute, 5 * time.Minute
	for name, tt := range map[string]struct {
		perSecond       int
		usual, during   float64
		lasts, reported time.Duration
	}{
		"a few streams that end early": {perSecond: 1, usual: 0.2},
		"many of them":                 {perSecond: 100, usual: 0.5},
		"rare cancellations":           {perSecond: 5, usual: 0.02},
		"a drift":                      {perSecond: 100, usual: 0.2, during: 0.26, lasts: time.Hour},
		"a caller that restarts":       {perSecond: 10, during: 0.15, lasts: sampleInterval},
		"a small incident":             {5, 0, 0.12, 20 * minute, 20 * minute},
		"an incident among streams":    {5, 0.2, 0.6, 20 * minute, 20 * minute},
		"a lasting change":             {20, 0.01, 0.3, 3 * time.Hour, time.Hour},
	} {
		for seed := range uint64(20) {
			var b baselines
			var reported time.Duration
			random, start := rand.New(rand.NewPCG(seed, 0)), time.Now()
			a := &observe.Activity{Took: []int64{0}}
			for at := time.Duration(0); at < 2*time.Hour; at += sampleInterval {
				probability := tt.usual
				if onset <= at && at < onset+tt.lasts {
					probability = tt.during
				}
				for range tt.perSecond * int(sampleInterval.Seconds()) {
					a.Took[0]++
					if random.Float64() < probability {
						a.Failed++
						a.Canceled++
					}
				}
				if len(b.update(start.Add(at), snapshot(a))) > 0 {
					reported += sampleInterval
				}
			}
			if (reported - tt.reported).Abs() > tt.reported/10 {
				t.Errorf("%s, seed %d: reported for %v, want about %v", name, seed, reported, tt.reported)
			}
		}
	}
}

func snapshot(a *observe.Activity) func() []observe.Activity {
	list := []observe.Activity{*a}
	list[0].Took = slices.Clone(a.Took)
	return func() []observe.Activity { return list }
}

// TestErrorsAndOutliers mixes errors and long calls into calls of random duration, with other shares for 20 minutes.
func TestErrorsAndOutliers(t *testing.T) {
	testkit.Slow(t)
	const onset, lasts = 5 * time.Minute, 20 * time.Minute
	type shares struct{ failed, long float64 }
	for name, tt := range map[string]struct {
		usual, during shares
		long          time.Duration
		kind          string
	}{
		"a few of each":          {shares{0.02, 0.01}, shares{0.02, 0.01}, 4 * time.Second, ""},
		"some of each":           {shares{0.08, 0.06}, shares{0.08, 0.06}, 4 * time.Second, ""},
		"many long calls":        {shares{0.02, 0.3}, shares{0.02, 0.3}, 10 * time.Second, ""},
		"streams that end late":  {shares{0.02, 0.2}, shares{0.02, 0.2}, 3 * time.Minute, ""},
		"more errors":            {shares{0.02, 0.06}, shares{0.18, 0.06}, 4 * time.Second, health.Failing},
		"half are long":          {shares{0.02, 0.5}, shares{0.02, 0.5}, time.Second, ""},
		"a few more long calls":  {shares{0.02, 0.1}, shares{0.02, 0.2}, time.Second, ""},
		"many more long calls":   {shares{0.02, 0.03}, shares{0.02, 0.45}, 300 * time.Millisecond, health.Slow},
		"most calls become long": {shares{0.02, 0.2}, shares{0.02, 0.9}, time.Second, health.Slow},
		"a new tail":             {shares{0.02, 0}, shares{0.02, 0.12}, 4 * time.Second, health.Slow},
	} {
		for seed := range uint64(30) {
			var b baselines
			var reported, want time.Duration
			random, start := rand.New(rand.NewPCG(seed, 0)), time.Now()
			a := &observe.Activity{Took: make([]int64, health.Buckets)}
			for at := time.Duration(0); at < time.Hour; at += sampleInterval {
				mix := tt.usual
				if onset <= at && at < onset+lasts {
					mix = tt.during
				}
				for range []int{15, 50, 500}[seed%3] {
					took := time.Duration(random.ExpFloat64() * float64(20*time.Millisecond))
					if random.Float64() < mix.long && (at >= tt.long || tt.long <= time.Second) {
						took = tt.long
					}
					a.Took[bits.Len64(uint64(took.Microseconds()))]++
					if random.Float64() < mix.failed {
						a.Failed++
					}
				}
				for _, s := range b.update(start.Add(at), snapshot(a)) {
					if tt.kind == "" || s.Kind == tt.kind {
						reported += sampleInterval
					}
				}
			}
			if tt.kind != "" {
				want = lasts
			}
			if (reported - want).Abs() > max(want/5, sampleInterval) { // the first long calls may be the median of a small batch
				t.Errorf("%s, seed %d: reported for %v, want about %v", name, seed, reported, want)
			}
		}
	}
}
