package symptom

import (
	"fmt"
	"time"

	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/observe"
)

// In a surge, the rate of calls is surgeFactor times the usual one, and surgeMargin more per second.
const (
	surgeFactor = 3
	surgeMargin = 5
)

// traffic follows the rate of a function's calls on this node. Calls may just have moved from one node to another, so only
// a view of the whole cluster can tell whether its symptoms matter.
type traffic struct {
	counted     int64
	first, last time.Time // with a call; last is at first the start of the node
	pauses      pauses    // including that before the first call: a job that starts late is expected to end

	rate, usual float64 // per second
	surgeSince  time.Time
	source      majority // of the surge
}

// add is called at each sampleInterval, with the number of all calls that have ended here. The batch also has forwarded ones.
func (t *traffic) add(now time.Time, calls int64, running bool, batch observe.Batch) {
	t.rate = float64(max(calls-t.counted, batch.Calls)) / sampleInterval.Seconds()
	t.counted = calls
	if t.rate > 0 || running {
		t.pauses.add(now, now.Sub(t.last))
		t.last = now
		if t.first.IsZero() {
			t.first = now
		}
	}
	age := now.Sub(t.first)
	if age < changeAfter || t.rate < surgeFactor*t.usual+surgeMargin {
		t.usual += (t.rate - t.usual) / float64(1+min(age, memory)/sampleInterval)
		t.surgeSince = time.Time{}
		return
	}
	if t.surgeSince.IsZero() {
		t.surgeSince = now
		t.source = majority{}
	} else if now.Sub(t.surgeSince) >= memory {
		t.usual = t.rate
	}
	for i := range batch.Samples {
		t.source.add(batch.Samples[i].Source)
	}
}

func (t *traffic) symptoms(now time.Time, function string) []health.Symptom {
	s := health.Symptom{Subject: function, Function: function}
	pause := now.Sub(t.last)
	flowed := t.last.Sub(t.first) >= max(changeAfter, health.HungFactor*t.pauses.longest) && t.counted > 0 // not if it is unregistered
	switch {
	case flowed && pause >= health.IdleAfter && pause < memory && health.IsHung(pause, t.pauses.longest):
		s.Kind = health.Idle
		s.Summary = function + " has stopped getting calls"
		s.Detail = "It used to pause for at most " + health.Duration(t.pauses.longest) + ". Its callers may be down, or reach no node."
		s.Since = t.last
	case !t.surgeSince.IsZero() && now.Sub(t.surgeSince) >= grace:
		s.Kind = health.Surge
		s.Summary = fmt.Sprintf("Calls of %s%s rose from %s/s to %s/s", function, t.source.after("by"), health.Number(t.usual), health.Number(t.rate))
		s.Since = t.surgeSince
	default:
		return nil
	}
	return []health.Symptom{s}
}

// pauses holds the longest pause between calls, until it has not recurred for so long that it was probably an outage.
type pauses struct {
	longest, next time.Duration // next is the longest since
	since         time.Time
}

func (p *pauses) add(now time.Time, pause time.Duration) {
	p.next = max(p.next, pause)
	if pause >= p.longest || now.Sub(p.since) >= max(memory, health.HungFactor*p.longest) {
		*p = pauses{longest: p.next, since: now}
	}
}
