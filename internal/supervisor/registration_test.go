package supervisor

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
)

// TestRegistrationComplete checks how long after its last HELLO a new process takes over.
func TestRegistrationComplete(t *testing.T) {
	type hello struct {
		after  time.Duration
		offers int
	}
	history := func(hellos []hello) (r registration) {
		for _, h := range hellos {
			testkit.Pass(h.after)
			r.record(h.offers)
		}
		return r
	}
	const never = time.Hour
	for name, test := range map[string]struct {
		old, next []hello
		lacking   bool
		want      time.Duration
	}{
		"nothing registered":          {next: []hello{{0, 0}}, want: never},
		"all at once":                 {next: []hello{{time.Minute, 2}}, want: time.Second},
		"all, slowly":                 {next: []hello{{0, 1}, {time.Minute, 2}}, want: time.Second},
		"one removed":                 {old: []hello{{0, 2}}, next: []hello{{0, 1}}, lacking: true, want: 10 * time.Second},
		"one removed, HELLO repeated": {next: []hello{{0, 1}, {4 * time.Second, 1}}, lacking: true, want: 6 * time.Second},
		"the old one was slow":        {old: []hello{{0, 1}, {time.Minute, 2}}, next: []hello{{0, 1}}, lacking: true, want: 130 * time.Second},
		"the old one added one later": {old: []hello{{0, 1}, {time.Hour, 2}}, next: []hello{{0, 1}}, lacking: true, want: 10 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			old := history(test.old)
			next := history(test.next)
			start := time.Now()
			for !next.complete(old, test.lacking) && time.Since(start) < never {
				testkit.Pass(time.Second)
			}
			if got := time.Since(start); got != test.want {
				t.Errorf("%s: got %v, want %v", name, got, test.want)
			}
		})
	}
}
