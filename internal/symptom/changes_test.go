package symptom

import (
	"math"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/testkit"
)

// mixedCall has long-tailed sizes, popular keys, and some empty results, streams and errors.
func mixedCall(r *rand.Rand) sample {
	digest := func() observe.Digest {
		return observe.Digest{Size: int64(500 * math.Exp(r.NormFloat64())), Hash: r.Uint64()}
	}
	s := sample{Arguments: digest(), Result: digest(), Key: 1 + uint64(50*r.ExpFloat64())}
	switch n := r.IntN(100); {
	case n < 3:
		s.Error = "usual"
	case n < 5:
		s.Error = strconv.Itoa(r.IntN(200))
	case n < 10:
		s.Result = observe.Digest{Size: 1}
	case n < 40:
		s.Stream = true
		s.Items = 20 + r.Int64N(20)
	}
	return s
}

func TestProfile(t *testing.T) {
	testkit.Slow(t)
	const onset, lasts = 10 * time.Minute, 20 * time.Minute
	for name, tt := range map[string]struct {
		share  float64
		change func(*sample)
		want   string
	}{
		"no change":         {},
		"growth":            {1, func(s *sample) { s.Result.Size *= 2 }, ""},
		"a few large calls": {0.03, func(s *sample) { s.Arguments.Size = 1e7 }, ""},
		"another model":     {0.6, func(s *sample) { s.Loc, s.Result.Size = "small", 1 }, ""},
		"another caller":    {0.6, func(s *sample) { s.Caller, s.Key = "importer", 1 }, ""},
		"more usual errors": {0.03, func(s *sample) { s.Error = "usual" }, ""},
		"a rare new error":  {0.003, func(s *sample) { s.Error = "new" }, ""},
		"a new error":       {0.05, func(s *sample) { s.Error = "new" }, "f has a new or more frequent error"},
		"empty results":     {0.6, func(s *sample) { s.Result.Size = 1 }, "f returns much smaller results"},
		"large results":     {0.3, func(s *sample) { s.Result.Size = 1e6 }, "f returns much larger results"},
		"large arguments":   {0.3, func(s *sample) { s.Arguments.Size = 1e6 }, "f gets much larger arguments"},
		"a default result":  {0.6, func(s *sample) { s.Result = observe.Digest{Size: 500} }, "f keeps returning the same result"},
		"truncated streams": {1, func(s *sample) { s.Items = 10 }, "f has shorter streams"},
		"duplicates":        {0.6, func(s *sample) { s.Arguments = observe.Digest{Size: 500} }, "f gets duplicate calls"},
		"a hot key":         {0.6, func(s *sample) { s.Key = 1 }, "f has a hot key"},
	} {
		for seed := range uint64(10) {
			var c changes
			var reported time.Duration
			random, start := rand.New(rand.NewPCG(seed, 0)), time.Now()
			for at := time.Duration(0); at < 40*time.Minute; at += sampleInterval {
				batch := make([]sample, []int{15, 100}[seed%2])
				for i := range batch {
					batch[i] = mixedCall(random)
					if onset <= at && at < onset+lasts && random.Float64() < tt.share {
						tt.change(&batch[i])
					}
				}
				c.update(start.Add(at), map[string]observe.Batch{"f": {Samples: batch}}, nil)
				for _, s := range c.symptoms {
					if s.Summary != tt.want {
						t.Fatalf("%s, seed %d, at %v: %+v", name, seed, at, s)
					}
					reported += sampleInterval
				}
			}
			if tt.want != "" && (reported-lasts).Abs() > lasts/5 {
				t.Errorf("%s, seed %d: reported for %v, want about %v", name, seed, reported, lasts)
			}
		}
	}
}

func TestTrafficThatStops(t *testing.T) {
	const minute = time.Minute
	for name, tt := range map[string]struct {
		called func(at time.Duration) bool
		idle   bool
	}{
		"steady calls":           {func(time.Duration) bool { return true }, false},
		"a job that comes late":  {func(at time.Duration) bool { return at > 20*minute && at < 50*minute }, false},
		"a periodic job":         {func(at time.Duration) bool { return at%(15*minute) > 10*minute }, false},
		"calls at the start":     {func(at time.Duration) bool { return at < minute/2 }, false},
		"steady calls that end":  {func(at time.Duration) bool { return at < 10*minute }, true},
		"a late start, long ago": {func(at time.Duration) bool { return at > 8*minute && at < 150*minute }, true},
		"a long periodic job":    {func(at time.Duration) bool { return at%(120*minute) > 30*minute }, false},
		"rare calls that end":    {func(at time.Duration) bool { return at < 30*minute && at%minute == 0 }, true},
	} {
		var c changes
		idle, start := false, time.Now()
		activity := []observe.Activity{{Name: "f", Took: []int64{0}}}
		for at := time.Duration(0); at < 5*time.Hour; at += sampleInterval {
			if tt.called(at) {
				activity[0].Took[0] += 10
			}
			c.update(start.Add(at), map[string]observe.Batch{"f": {}}, activity)
			idle = idle || len(c.symptoms) > 0 && c.symptoms[0].Kind == health.Idle
		}
		if idle != tt.idle || len(c.symptoms) > 0 {
			t.Errorf("%s: idle %v, and in the end %+v", name, idle, c.symptoms)
		}
	}
}
