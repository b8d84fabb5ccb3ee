package symptom

import (
	"cmp"
	"iter"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/observe"
)

// functions holds a [function] for each registration and shard in a list of activity. The zero value is ready.
type functions struct {
	byKey     map[string]*function
	inherited map[string]*health.Counts // the calls of older nodes, by key, until the function is called here

	updated  time.Time
	latest   map[string]health.Counts // the calls of the latest interval, by the name of the function
	symptoms []health.Symptom         // as of the latest update
	called   []string                 // the functions that have ever had a run, with repeats
	due      time.Time                // when time alone makes an update necessary; zero for never
}

// advance is called at each sampleInterval. It reads the activity only if that has changed, or an alarm or a window can expire.
func (fs *functions) advance(now time.Time, changed bool, activity func() []observe.Activity) {
	if changed || !fs.due.IsZero() && !now.Before(fs.due) {
		fs.update(now, activity())
		return
	}
	fs.updated = now
	fs.latest = nil
}

// update ends an interval of each function.
func (fs *functions) update(now time.Time, activity []observe.Activity) {
	before := fs.byKey
	fs.byKey = make(map[string]*function, len(before))
	fs.updated = now
	fs.symptoms = nil
	fs.called = nil
	fs.due = time.Time{}
	fs.latest = make(map[string]health.Counts)
	judge := func(key string, a *observe.Activity, shards ...*interval) *interval {
		f := before[key]
		if f == nil {
			f = new(function)
		}
		fs.byKey[key] = f
		if calls := fs.inherited[key]; calls != nil {
			f.baseline.add(now, calls)
			delete(fs.inherited, key)
		}
		f.update(now, a, shards...)
		fs.symptoms = append(fs.symptoms, f.symptoms()...)
		if due := f.due(); !due.IsZero() && (fs.due.IsZero() || due.Before(fs.due)) {
			fs.due = due
		}
		return f.window.latest(now)
	}
	for i := range activity {
		a := &activity[i]
		if len(a.Took) > 0 {
			fs.called = append(fs.called, a.Name)
		}
		key := keyOf(a.Name, a.Locs)
		var shards []*interval
		for k := range a.Shards {
			if calls := judge(shardKey(key, &a.Shards[k]), &a.Shards[k]); calls != nil {
				shards = append(shards, calls)
			}
		}
		if calls := judge(key, a, shards...); calls != nil {
			sum := fs.latest[a.Name]
			calls.addAllTo(&sum)
			fs.latest[a.Name] = sum
		}
	}
}

// publish adds the recent calls to each entry of the activity of a node that has started at the given time.
func (fs *functions) publish(started, now time.Time, activity []observe.Activity) {
	start := fs.updated.Add(sampleInterval - recentSpan)
	if start.Before(started) {
		start = started
	}
	var empty function
	for key, a := range entriesOf(activity) {
		cmp.Or(fs.byKey[key], &empty).window.publish(start, now, a)
	}
}

// entriesOf yields each registration and each of its shards, with a unique key.
func entriesOf(list []observe.Activity) iter.Seq2[string, *observe.Activity] {
	return func(yield func(string, *observe.Activity) bool) {
		for i := range list {
			key := keyOf(list[i].Name, list[i].Locs)
			if !yield(key, &list[i]) {
				return
			}
			for k := range list[i].Shards {
				shard := &list[i].Shards[k]
				if !yield(shardKey(key, shard), shard) {
					return
				}
			}
		}
	}
}

func keyOf(function string, locs []string) string {
	return function + "\x00" + strings.Join(locs, "\x00")
}

func shardKey(registration string, shard *observe.Activity) string {
	return keyOf(registration+"\x00", shard.Locs)
}
