package symptom

import (
	"time"

	"github.com/mpreg/mpreg/internal/health"
)

// quietTimeout clears an alarm that has had no affected call, because its callers have stopped or moved.
const quietTimeout = 5 * time.Minute

// A condition holds if too many calls of a window are affected in some way.
type condition struct {
	affected  func(*interval) health.Share
	threshold health.Threshold
	delay     time.Duration // how long the threshold must be exceeded
}

// An alarm follows a condition with hysteresis. Both raising and clearing it take more evidence than chance provides, so it
// does not flicker while the share of affected calls is close to the threshold. The zero value is clear.
type alarm struct {
	since   time.Time    // the start of the first affected interval; zero while the alarm is clear
	calls   health.Share // all calls from then on
	cleared time.Time    // the intervals up to this time belong to an earlier alarm
}

func (a *alarm) raised() bool { return !a.since.IsZero() }

// update must be called each time that the window has advanced.
func (a *alarm) update(now time.Time, w *window, c condition) {
	if current := w.latest(now); current != nil {
		latest := c.affected(current)
		if a.raised() {
			a.calls = a.calls.Plus(latest)
		} else if latest.Ratio() > c.threshold.Ratio {
			a.raiseIfExceeded(now, w, c)
		}
	}
	if a.raised() && a.hasRecovered(now, w, c) {
		*a = alarm{cleared: now}
	}
}

// raiseIfExceeded tries each interval as the start of the problem, and judges the one with the most evidence. The healthy
// calls before a problem therefore do not dilute it.
func (a *alarm) raiseIfExceeded(now time.Time, w *window, c condition) {
	var calls, worst health.Share
	var start time.Time
	for i := len(w.intervals) - 1; i >= 0 && w.intervals[i].end.After(a.cleared); i-- {
		calls = calls.Plus(c.affected(&w.intervals[i]))
		if calls.Exceeds(c.threshold) && calls.Evidence(c.threshold.Ratio) > worst.Evidence(c.threshold.Ratio) {
			worst = calls
			start = w.intervals[i].end.Add(-sampleInterval)
		}
	}
	if !start.IsZero() && now.Sub(start) >= c.delay {
		a.since = start
		a.calls = worst
	}
}

// hasRecovered reports whether the latest calls are below the threshold, and clearly better than the alarm's earlier ones.
func (a *alarm) hasRecovered(now time.Time, w *window, c condition) bool {
	const (
		maxExpected = 0.998 // so that it takes two successes to end an outage
		falseAlarm  = 0.8   // of the threshold; calls that average less have only exceeded it by chance
	)
	var latest health.Share
	quiet := true
	for i := len(w.intervals) - 1; i >= 0 && w.intervals[i].end.After(a.since); i-- {
		latest = latest.Plus(c.affected(&w.intervals[i]))
		if latest.Part > 0 && now.Sub(w.intervals[i].end) < quietTimeout {
			quiet = false
		}
		expected := min(a.calls.Minus(latest).Ratio(), maxExpected)
		if latest.Ratio() < min(expected, c.threshold.Ratio) && latest.Evidence(expected) >= c.threshold.RecoveryEvidence {
			return true
		}
	}
	return quiet || a.calls.Ratio() < falseAlarm*c.threshold.Ratio
}
