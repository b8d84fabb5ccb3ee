package memlimit

import "testing"

func TestEstimate(t *testing.T) {
	heap := func(cycles, live, objects, goal, demand int64) sample {
		return sample{runtimeStats: runtimeStats{cycles: cycles, live: live, objects: objects, goal: goal, mapped: objects}, demand: demand}
	}
	steady := heap(1, 500, 500, 950, 0)
	fragmented := heap(1, 500, 600, 850, 0)
	fragmented.mapped = 700
	for name, test := range map[string]struct {
		before, now sample
		virtual     bool
		near        int64
		collection  urgency
	}{
		"garbage below GOMEMLIMIT":       {steady, heap(1, 500, 940, 950, 0), false, 300, notNeeded},
		"a burst since the collection":   {steady, heap(1, 500, 900, 950, 350), false, -50, notNeeded},
		"a demand beyond the heap":       {steady, heap(1, 500, 600, 950, 350), false, 200, notNeeded},
		"requests that have ended":       {heap(1, 850, 850, 950, 900), heap(1, 850, 850, 950, 0), false, 250, notNeeded},
		"functions that keep allocating": {heap(1, 200, 390, 400, 0), heap(2, 400, 750, 800, 0), false, 50, notNeeded},
		"garbage without GOMEMLIMIT":     {steady, heap(1, 500, 820, 1000, 0), false, 300, soon},
		"more of that garbage":           {steady, heap(1, 500, 880, 1000, 0), false, 300, beforeLarge},
		"garbage at the limit":           {steady, heap(1, 500, 920, 1000, 0), false, 300, atOnce},
		"little garbage in a large heap": {heap(1, 780, 780, 1000, 0), heap(1, 780, 840, 1000, 0), false, 20, notNeeded},
		"nothing to collect":             {heap(1, 880, 880, 1760, 0), heap(1, 880, 890, 1760, 0), false, -80, notNeeded},
		"fragmentation":                  {steady, fragmented, false, 300, notNeeded},
		"fragmentation under a ulimit":   {steady, fragmented, true, 200, notNeeded},
	} {
		e := estimator{previous: test.before, baseline: test.before.demand}
		if got := e.assess(Allowance{Available: 1000, Virtual: test.virtual}, test.now); got.Near != test.near || got.collection != test.collection {
			t.Errorf("%s: got the headroom %d and the urgency %d, want %d and %d", name, got.Near, got.collection, test.near, test.collection)
		}
	}
}
