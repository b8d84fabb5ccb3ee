package symptom

import (
	"cmp"
	"math/bits"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/observe"
)

// slowFor runs ten calls a second for three hours, and returns when they were first and last found slow.
func slowFor(latency func(at time.Duration) time.Duration) (first, last time.Duration) {
	var fs functions
	start, took := time.Now(), make([]int64, 34)
	for at := time.Duration(0); at < 3*time.Hour; at += 100 * time.Millisecond {
		took[bits.Len64(uint64(latency(at).Microseconds()))]++
		if at%sampleInterval != 0 {
			continue
		}
		activity := []observe.Activity{{Name: "f", Took: append([]int64(nil), took...)}}
		fs.update(start.Add(at), activity)
		if len(fs.symptoms) > 0 {
			first, last = cmp.Or(first, at), at
		}
	}
	return first, last
}

func TestBaseline(t *testing.T) {
	const ms, minute = time.Millisecond, time.Minute
	random := rand.New(rand.NewPCG(1, 2))
	between := func(from, to, during, otherwise time.Duration) func(time.Duration) time.Duration {
		return func(at time.Duration) time.Duration {
			if from <= at && at < to {
				return during
			}
			return otherwise
		}
	}
	for name, test := range map[string]struct {
		latency     func(at time.Duration) time.Duration
		first, last time.Duration // in whole minutes
	}{
		"a mix of short and long calls": {latency: func(time.Duration) time.Duration { return []time.Duration{ms, time.Second}[random.IntN(2)] }},
		"varying calls":                 {latency: func(time.Duration) time.Duration { return time.Duration(random.ExpFloat64()*200) * ms }},
		"a slow start":                  {latency: between(0, minute, time.Second, 10*ms)},
		"a small rise":                  {latency: between(minute, time.Hour, 30*ms, ms)},
		"an incident":                   {between(minute, 20*minute, time.Second, 10*ms), 2 * minute, 20 * minute},
		"a lasting change":              {between(minute, 3*time.Hour, time.Second, 10*ms), 2 * minute, 60 * minute},
		"a growing queue":               {func(at time.Duration) time.Duration { return 100*ms + max(at-5*minute, 0)/50 }, 6 * minute, 0},
	} {
		first, last := slowFor(test.latency)
		if first.Truncate(minute) != test.first || test.last > 0 && last.Truncate(minute) != test.last {
			t.Errorf("%s: got slow from %v to %v, want from %v to %v", name, first, last, test.first, test.last)
		}
	}
}

// TestSeverityDoesNotFlicker runs an hour of calls whose share of errors is close to a threshold, and then repairs them.
func TestSeverityDoesNotFlicker(t *testing.T) {
	for _, perInterval := range []int64{5, 50, 500} {
		for _, share := range []float64{0.08, 0.12, 0.2, 0.25, 0.3, 0.45} {
			var f function
			var calls, failed int64
			random := rand.New(rand.NewPCG(1, 2))
			now := time.Now()
			severities := func(d time.Duration, share float64) (list []string) {
				for range d / sampleInterval {
					for range perInterval {
						calls++
						if random.Float64() < share {
							failed++
						}
					}
					now = now.Add(sampleInterval)
					f.update(now, &observe.Activity{Took: []int64{calls}, RunOutcomes: observe.Outcomes{observe.Error: failed}})
					list = append(list, severityOf(f.fails()))
				}
				return slices.Compact(list)
			}
			if got := severities(time.Hour, share); len(got) > 5 || (share >= 0.2 && len(got) == 1) {
				t.Errorf("%v of %d calls fail: got the severities %q, want a problem with at most 4 changes", share, perInterval, got)
			}
			if got := severities(10*time.Minute, 0.02); got[len(got)-1] != "none" {
				t.Errorf("%v of %d calls failed: got %q after the repair, want none", share, perInterval, got)
			}
		}
	}
}

func severityOf(s *health.Symptom) string {
	switch {
	case s == nil:
		return "none"
	case s.Critical:
		return "critical"
	}
	return "warning"
}

func TestRecentCallsSurviveANewRegistration(t *testing.T) {
	var fs functions
	start := time.Now()
	fs.update(start.Add(sampleInterval), []observe.Activity{{Name: "f", Took: []int64{10}, RunOutcomes: observe.Outcomes{observe.Error: 4, observe.Answer: 3}}})
	activity := []observe.Activity{{Name: "f", Took: []int64{2}, RunOutcomes: observe.Outcomes{observe.Fault: 1}}}
	fs.publish(start, start.Add(7*time.Second), activity)
	if got, want := activity[0].Recent, (&health.Counts{Seconds: 7, Took: []int64{12}, Failed: 5}); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
