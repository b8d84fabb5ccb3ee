package symptom

import (
	"maps"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/observe"
)

// changes holds the profile and the traffic of each function. The zero value is ready.
type changes struct {
	functions map[string]*history
	started   time.Time
	symptoms  []health.Symptom // as of the latest update
}

type history struct {
	profile profile
	traffic traffic
}

// update is called at each sampleInterval, with the samples since the previous call.
func (c *changes) update(now time.Time, batches map[string]observe.Batch, activity []observe.Activity) {
	if c.functions == nil {
		c.functions = make(map[string]*history)
		c.started = now
	}
	calls, running := make(map[string]int64), make(map[string]int)
	for i := range activity {
		a := &activity[i]
		calls[a.Name] += health.Histogram(a.Took).Count() + a.Rejected
		running[a.Name] += a.Running
	}
	c.symptoms = nil
	for _, name := range slices.Sorted(maps.Keys(batches)) {
		h := c.functions[name]
		if h == nil {
			h = &history{traffic: traffic{last: c.started}}
			c.functions[name] = h
		}
		h.profile.add(now, batches[name].Samples)
		h.traffic.add(now, calls[name], running[name] > 0, batches[name])
		c.symptoms = append(c.symptoms, h.profile.symptoms(now, name)...)
		c.symptoms = append(c.symptoms, h.traffic.symptoms(now, name)...)
	}
}

// Activity returns the node's activity, and marks the functions that are idle.
func (m *Monitor) Activity() []observe.Activity {
	list := m.Engine.Activity()
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range list {
		if h := m.changes.functions[list[i].Name]; h != nil {
			list[i].Idle = time.Since(h.traffic.last) >= health.IdleAfter
		}
	}
	return list
}
