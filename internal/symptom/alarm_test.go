package symptom

import (
	"slices"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/observe"
)

// A phase is a number of intervals, in each of which the same number of ten calls fail.
type phase struct{ intervals, failed int64 }

// severitiesAfter returns the severity at the end of each phase.
func severitiesAfter(phases []phase) (list []string) {
	const perInterval = 10
	var f function
	var calls, failed int64
	now := time.Now()
	for _, p := range phases {
		for range p.intervals {
			now, calls, failed = now.Add(sampleInterval), calls+perInterval, failed+p.failed
			f.update(now, &observe.Activity{Took: []int64{calls}, RunOutcomes: observe.Outcomes{observe.Error: failed}})
		}
		list = append(list, severityOf(f.fails()))
	}
	return list
}

func TestOnlyARealChangeEndsAnOutage(t *testing.T) {
	for name, test := range map[string]struct {
		phases []phase
		want   []string
	}{
		"a burst, and then a lucky minute": {[]phase{{1, 9}, {3, 4}, {12, 2}}, []string{"none", "critical", "critical"}},
		"a burst, and then fewer errors":   {[]phase{{1, 9}, {3, 4}, {24, 2}}, []string{"none", "critical", "warning"}},
		"a burst, and then too many":       {[]phase{{1, 9}, {3, 4}, {12, 2}, {120, 3}}, []string{"none", "critical", "critical", "critical"}},
		"a burst, and a slow decline": {
			[]phase{{1, 9}, {3, 4}, {12, 2}, {10, 3}, {30, 2}}, []string{"none", "critical", "critical", "critical", "warning"},
		},
		"close to the threshold":      {[]phase{{24, 4}, {120, 2}}, []string{"critical", "critical"}},
		"a short outage, repaired":    {[]phase{{4, 10}, {1, 0}}, []string{"critical", "none"}},
		"a long outage, repaired":     {[]phase{{120, 10}, {1, 0}}, []string{"critical", "none"}},
		"a short outage among errors": {[]phase{{60, 2}, {4, 10}, {2, 2}}, []string{"warning", "critical", "warning"}},
		"a long outage among errors":  {[]phase{{60, 2}, {120, 10}, {1, 2}}, []string{"warning", "critical", "warning"}},
	} {
		if got := severitiesAfter(test.phases); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
