package symptom

import (
	"time"

	"github.com/mpreg/mpreg/internal/health"
)

// A callerAlarm follows the errors that this node's callers get from a function, which include the calls that never ran.
//
// It is no symptom, because one node's callers need not be typical. The diagnosis judges the calls of the whole cluster, but
// it keeps no history. So it takes its hysteresis from these alarms; see [health.Counts.Severity].
type callerAlarm struct {
	window         window
	errors, outage alarm
}

// callerAlarms holds those of the functions that have had errors lately, by name.
type callerAlarms map[string]*callerAlarm

// update must follow that of runs and forwarded.
func (as callerAlarms) update(now time.Time, runs, forwarded *functions) {
	for name, calls := range runs.latest {
		if calls.Errors > 0 && as[name] == nil {
			as[name] = new(callerAlarm)
		}
	}
	for name, a := range as {
		calls, sent := runs.latest[name], forwarded.latest[name]
		// A node does not count its own callers' successes. Where replicas forward to each other, the sum would be too high.
		successes := max(calls.Runs()-calls.Failed, sent.Runs())
		a.update(now, calls.Errors, successes)
		if a.window.since(time.Time{}).Errors == 0 {
			delete(as, name)
		}
	}
}

func (a *callerAlarm) update(now time.Time, errors, successes int64) {
	a.window.add(&interval{Counts: health.Counts{Took: []int64{successes}, Errors: errors}, end: now})
	failed := func(i *interval) health.Share { return health.ShareOf(i.Errors, i.Errors+i.Runs()) }
	a.errors.update(now, &a.window, condition{failed, health.ErrorThreshold, grace})
	a.outage.update(now, &a.window, condition{failed, health.CriticalThreshold, grace})
	if a.errors.cleared.Equal(now) {
		a.outage = alarm{cleared: now}
	}
}

// severity returns the [health.Counts.Severity]. a may be nil.
func (a *callerAlarm) severity() int {
	switch {
	case a == nil || a.window.since(time.Time{}).Runs() == 0: // the successes of forwarded streams are unknown
		return 0
	case a.outage.raised():
		return health.CriticalSeverity
	case a.errors.raised():
		return health.WarningSeverity
	}
	return 0
}
