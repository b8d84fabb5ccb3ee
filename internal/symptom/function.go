package symptom

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/observe"
)

const (
	// baselineDelay is how long calls must be worse than their baseline. It allows for a burst of load, or a short warm-up.
	baselineDelay = time.Minute

	// shiftDelay is baselineDelay for calls that are slow, but within the tail of the baseline. It allows for a cold cache.
	shiftDelay = 4*time.Minute + 30*time.Second

	// canceledMargin is how far the share of canceled calls may rise above its baseline. No fixed share would do, because
	// every subscription ends with a cancellation.
	canceledMargin = 0.15
)

// A function applies three rules to the window of a registration or shard: it fails, it is slow, or it hangs. The zero value
// has had no calls.
type function struct {
	window   window
	baseline baseline
	updated  time.Time

	faults, errors, outage, canceled, slow, shifted alarm

	// stalledMS is the longest time without progress among the calls that the rules judge.
	stalledMS float64
}

// update ends an interval, given the function's current counters. shards are the latest intervals of its
// shards. Each shard is judged by itself, because shards may do different work, so these rules judge only the other calls.
func (f *function) update(now time.Time, counters *observe.Activity, shards ...*interval) {
	w := &f.window
	f.updated = now
	f.learn(now, w.advance(now, counters, shards...))
	f.stalledMS = counters.OldestMS
	for i := range counters.Shards {
		if counters.Shards[i].OldestMS >= counters.OldestMS {
			f.stalledMS = 0
		}
	}

	faults := func(i *interval) health.Share { return health.ShareOf(i.runFaults, i.Runs()) }
	f.faults.update(now, w, condition{faults, health.FaultThreshold, grace})
	f.errors.update(now, w, condition{(*interval).FailedRuns, health.ErrorThreshold, grace})
	f.outage.update(now, w, condition{(*interval).FailedRuns, health.CriticalThreshold, grace})
	if f.errors.cleared.Equal(now) {
		f.outage = alarm{cleared: now}
	}
	if !f.baseline.known() {
		return
	}

	canceled := func(i *interval) health.Share { return health.ShareOf(i.Canceled, i.Runs()) }
	threshold := health.ErrorThreshold
	threshold.Ratio = f.baseline.canceledRatio() + canceledMargin
	f.canceled.update(now, w, condition{canceled, threshold, baselineDelay})

	slow := func(i *interval) health.Share { return health.SlowCalls(i.Took, f.baseline.latency) }
	f.slow.update(now, w, condition{slow, health.SlowThreshold, baselineDelay})
	limit := health.ShiftedFrom(w.since(now.Add(-2*baselineDelay)).Took, f.baseline.latency)
	shifted := func(i *interval) health.Share { return health.Histogram(i.Took).Above(limit) }
	f.shifted.update(now, w, condition{shifted, health.SlowThreshold, baselineDelay})
}

// due returns when update has something to do even without new calls, or the zero time for never.
func (f *function) due() time.Time {
	alarms := []*alarm{&f.faults, &f.errors, &f.outage, &f.canceled, &f.slow, &f.shifted}
	switch {
	case f.window.counters.Running > 0 || slices.ContainsFunc(alarms, (*alarm).raised):
		return f.updated
	case len(f.window.intervals) > 0:
		return f.window.intervals[0].end.Add(maxWindowAge)
	}
	return time.Time{}
}

// learn adds to the baseline the intervals that have passed through the window without being worse than it.
func (f *function) learn(now time.Time, expired []interval) {
	all := f.window.since(time.Time{})
	worseSince := cmp.Or(f.slow.since, f.canceled.since, f.shifted.since)
	switch {
	case !worseSince.IsZero() && now.Sub(worseSince) >= memory:
		f.baseline = baseline{}
		f.slow = alarm{}
		f.shifted = alarm{}
		f.canceled = alarm{}
	case !f.baseline.known(): // the first calls are all there is to compare with
		f.baseline.add(now, f.window.since(now.Add(-sampleInterval/2)))
	case !worseSince.IsZero():
	case health.Histogram(all.Took).Median() >= health.SlowFrom(f.baseline.latency.Median()):
		// A queue that grows slowly would take the baseline with it.
	default:
		for i := range expired {
			if end := expired[i].end; end.After(f.slow.cleared) && end.After(f.shifted.cleared) && end.After(f.canceled.cleared) {
				f.baseline.add(now, &expired[i].Counts)
			}
		}
	}
}

// symptoms returns what the rules find.
func (f *function) symptoms() (list []health.Symptom) {
	a := &f.window.counters
	for _, s := range []*health.Symptom{f.fails(), cmp.Or(f.isSlow(), f.hangs())} {
		if s != nil {
			s.Subject = a.Name
			s.Function = a.Name
			s.Locs = a.Locs
			list = append(list, *s)
		}
	}
	return list
}

// fails also covers the calls that callers abandon, as they do if a proxy has a shorter timeout than the call.
func (f *function) fails() *health.Symptom {
	name := f.window.counters.Name
	for _, a := range []*alarm{&f.outage, &f.errors, &f.faults} {
		if a.raised() {
			return &health.Symptom{
				Kind: health.Failing, Summary: name + " fails", Critical: f.outage.raised(), Since: a.since,
				Detail: fmt.Sprintf("%.0f%% of the calls there fail.", 100*f.window.since(a.since).FailedRuns().Ratio()),
			}
		}
	}
	if !f.canceled.raised() {
		return nil
	}
	return &health.Symptom{
		Kind: health.Canceled, Summary: "Callers give up on " + name, Since: f.canceled.since,
		Detail: fmt.Sprintf("%.0f%% of its calls are canceled, against %.0f%% before. Hedging also cancels calls that are slow here.",
			100*f.canceled.calls.Ratio(), 100*f.baseline.canceledRatio()),
	}
}

func (f *function) isSlow() *health.Symptom {
	since := f.slow.since
	// Once listed, a slowdown stays listed when its calls fall back within the tail.
	if f.shifted.raised() && (f.updated.Sub(f.shifted.since) >= shiftDelay || f.slow.cleared.After(f.shifted.since)) {
		since = f.shifted.since
	}
	if since.IsZero() {
		return nil
	}
	a := &f.window.counters
	median := health.Histogram(f.window.since(since).Took).Median()
	detail := fmt.Sprintf("Its median is %s, against %s before.", health.Duration(median), health.Duration(f.baseline.latency.Median()))
	if a.Running > 1 {
		detail += fmt.Sprintf(" %d calls are running or queued.", a.Running)
	}
	return &health.Symptom{Kind: health.Slow, Summary: a.Name + " is slower than before", Detail: detail, Since: since}
}

func (f *function) hangs() *health.Symptom {
	a := &f.window.counters
	stalled := time.Duration(f.stalledMS * float64(time.Millisecond))
	if !health.IsHung(stalled, f.baseline.latency) {
		return nil
	}
	return &health.Symptom{Kind: health.Hung, Summary: a.Name + " may be hung", Detail: "A call has made no progress for " + health.Duration(stalled) + "."}
}
