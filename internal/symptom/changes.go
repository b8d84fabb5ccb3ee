package symptom

import (
	"cmp"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/observe"
)

// maxWorkloads bounds the profiles of a node.
const maxWorkloads = 1024

// changes holds the traffic of each function, and the profile of each workload. The zero value is ready.
type changes struct {
	traffic  map[string]*traffic
	profiles map[workload]*profile
	started  time.Time
	symptoms []health.Symptom // as of the latest update
}

// A workload is calls that can be compared. A node's mix of locs and callers changes whenever clients move.
type workload struct{ function, loc, caller string }

// update is called at each sampleInterval, with the samples since the previous call.
func (c *changes) update(now time.Time, batches map[string]observe.Batch, activity []observe.Activity) {
	if c.started.IsZero() {
		*c = changes{traffic: make(map[string]*traffic), profiles: make(map[workload]*profile), started: now}
	}
	list := slices.Concat(c.updateProfiles(now, batches), c.updateTraffic(now, batches, activity))
	slices.SortFunc(list, func(a, b health.Symptom) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Summary, b.Summary), a.Since.Compare(b.Since))
	})
	c.symptoms = slices.CompactFunc(list, func(a, b health.Symptom) bool { return a.Summary == b.Summary })
}

func (c *changes) updateProfiles(now time.Time, batches map[string]observe.Batch) (list []health.Symptom) {
	for function, batch := range batches {
		for i := range batch.Samples {
			s := &batch.Samples[i]
			w := workload{function, s.Loc, s.Caller}
			if c.profiles[w] == nil && len(c.profiles) < maxWorkloads {
				c.profiles[w] = &profile{created: now, updated: now}
			}
			if p := c.profiles[w]; p != nil {
				p.pending = append(p.pending, *s)
			}
		}
	}
	for w, p := range c.profiles {
		p.update(now)
		list = append(list, p.symptoms(now, w.function)...)
		if now.Sub(p.updated) > memory {
			delete(c.profiles, w)
		}
	}
	return list
}

func (c *changes) updateTraffic(now time.Time, batches map[string]observe.Batch, activity []observe.Activity) (list []health.Symptom) {
	calls, running := make(map[string]int64), make(map[string]int)
	for i := range activity {
		a := &activity[i]
		calls[a.Name] += health.Histogram(a.Took).Count() + a.Rejected
		running[a.Name] += a.Running
	}
	for function, batch := range batches {
		t := cmp.Or(c.traffic[function], &traffic{last: c.started})
		c.traffic[function] = t
		t.add(now, calls[function], running[function] > 0, batch)
		list = append(list, t.symptoms(now, function)...)
	}
	return list
}

// Activity returns the node's activity, and marks the functions that are idle.
func (m *Monitor) Activity() []observe.Activity {
	list := m.Engine.Activity()
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range list {
		if t := m.changes.traffic[list[i].Name]; t != nil {
			list[i].Idle = time.Since(t.last) >= health.IdleAfter
		}
	}
	return list
}
