package symptom

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/observe"
)

// TestCancellations cancels calls at random, with another probability from the fifth minute on.
func TestCancellations(t *testing.T) {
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
			var c cancellations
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
						a.Canceled++
					}
				}
				c.add(start.Add(at), a)
				if _, found := c.symptom(start.Add(at), a); found {
					reported += sampleInterval
				}
			}
			if (reported - tt.reported).Abs() > tt.reported/10 {
				t.Errorf("%s, seed %d: reported for %v, want about %v", name, seed, reported, tt.reported)
			}
		}
	}
}
