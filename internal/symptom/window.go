package symptom

import (
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/observe"
)

const (
	// A window has up to maxIntervals intervals, of which none is older than maxWindowAge. Intervals without calls are
	// omitted, so a window covers two minutes of a busy function, and more time of one that is rarely called.
	maxIntervals = 24
	maxWindowAge = 10 * time.Minute

	// recentSpan is the part of a window that a node publishes. An error is counted by the caller's node and a success by
	// the provider's, so the two can be compared only if all nodes publish the same span.
	recentSpan = time.Minute
)

// A window holds the latest calls of a registration or shard. The zero value is empty.
type window struct {
	intervals []interval       // oldest first
	counters  observe.Activity // at the latest call of advance
}

// An interval is the calls that have ended between two samples.
type interval struct {
	health.Counts                // without the runs of shards
	sharded       *health.Counts // those runs; nil if there are none
	runFaults     int64          // how many of Failed are faults
	callers       []string
	end           time.Time
}

// separate moves the runs of a shard, which have ended in the same time, from i.Counts to i.sharded.
func (i *interval) separate(shard *interval) {
	moved := health.Counts{Failed: min(shard.Failed, i.Failed), Canceled: min(shard.Canceled, i.Canceled)}
	if i.sharded == nil {
		i.sharded = new(health.Counts)
		i.Took = slices.Clone(i.Took) // it may be that of the counters
	}
	for bucket := range min(len(i.Took), len(shard.Took)) {
		moved.Took = append(moved.Took, min(shard.Took[bucket], i.Took[bucket]))
		i.Took[bucket] -= moved.Took[bucket]
	}
	i.Failed -= moved.Failed
	i.Canceled -= moved.Canceled
	i.runFaults -= min(shard.runFaults, i.runFaults)
	i.sharded.Add(&moved)
}

// isEmpty reports whether i has no calls besides the runs of shards.
func (i *interval) isEmpty() bool { return i.Runs() == 0 && i.Errors <= 0 }

// addAllTo adds the calls of i to sum, including those of shards.
func (i *interval) addAllTo(sum *health.Counts) {
	sum.Add(&i.Counts)
	if i.sharded != nil {
		sum.Add(i.sharded)
	}
}

// latest returns the interval that has ended now, or nil if it had no calls.
func (w *window) latest(now time.Time) *interval {
	if last := len(w.intervals) - 1; last >= 0 && w.intervals[last].end.Equal(now) {
		return &w.intervals[last]
	}
	return nil
}

// advance ends the current interval, and returns the intervals that leave the window. shards are the intervals of the
// registration's shards.
func (w *window) advance(now time.Time, counters *observe.Activity, shards ...*interval) (expired []interval) {
	current := w.current(now, counters)
	w.counters = *counters
	for _, shard := range shards {
		current.separate(shard)
	}
	return w.add(&current)
}

// add appends an interval unless it is empty, and returns the intervals that leave the window.
func (w *window) add(current *interval) (expired []interval) {
	now := current.end
	// The calls of shards are only published. They must not displace the registration's other calls, which may be rare.
	w.intervals = slices.DeleteFunc(w.intervals, func(i interval) bool { return i.isEmpty() && now.Sub(i.end) > recentSpan+sampleInterval })
	if !current.isEmpty() || current.sharded != nil {
		w.intervals = append(w.intervals, *current)
	}
	for len(w.intervals) > maxIntervals || (len(w.intervals) > 0 && now.Sub(w.intervals[0].end) > maxWindowAge) {
		expired = append(expired, w.intervals[0])
		w.intervals = slices.Delete(w.intervals, 0, 1)
	}
	return expired
}

// current returns how much the counters have grown since the latest call of advance.
func (w *window) current(now time.Time, a *observe.Activity) interval {
	runsBefore, before := w.counters.RunOutcomes, &w.counters
	took, ok := health.Histogram(a.Took).Minus(before.Took)
	if !ok { // the function was registered again
		took = a.Took
		runsBefore = observe.Outcomes{}
	}
	if a.Errors < before.Errors { // the node has dropped an idle entry
		before = new(observe.Activity)
	}
	runs := func(o observe.Outcome) int64 { return max(a.RunOutcomes[o]-runsBefore[o], 0) }
	errors := func(o observe.Outcome) int64 { return a.ErrorOutcomes[o] - before.ErrorOutcomes[o] }
	counts := health.Counts{
		Took:       took,
		Failed:     runs(observe.Error) + runs(observe.Fault),
		Canceled:   runs(observe.Canceled),
		Errors:     errors(observe.Error) + errors(observe.Fault),
		Faults:     errors(observe.Fault),
		Unroutable: a.Unroutable - before.Unroutable,
		TimedOut:   a.TimedOut - before.TimedOut,
	}
	// These two counters include answers.
	counts.Rejected = min(a.Rejected-before.Rejected, counts.Errors)
	counts.Partial = min(a.Partial-before.Partial, counts.Errors)
	return interval{Counts: counts, runFaults: runs(observe.Fault), callers: a.Callers, end: now}
}

// since returns the sum of the intervals that have ended after start.
func (w *window) since(start time.Time) *health.Counts {
	sum := new(health.Counts)
	for i := range w.intervals {
		if w.intervals[i].end.After(start) {
			sum.Add(&w.intervals[i].Counts)
		}
	}
	return sum
}

// publish completes an entry of the node's activity with the calls since start.
func (w *window) publish(start, now time.Time, a *observe.Activity) {
	current := w.current(now, a)
	a.Recent = new(health.Counts)
	for i := range w.intervals {
		if w.intervals[i].end.After(start.Add(sampleInterval / 2)) { // a sample may have been taken slightly late
			w.intervals[i].addAllTo(a.Recent)
		}
	}
	a.Recent.Add(&current.Counts)
	a.Recent.Seconds = max(now.Sub(start), time.Second).Seconds()
	a.Idle = a.Recent.Runs() == 0 && a.Recent.Errors == 0 && a.Running == 0
	for i := range w.intervals {
		a.AddCallers(w.intervals[i].callers)
	}
}
