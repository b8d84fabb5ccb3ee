package memlimit

import "testing"

func TestEstimate(t *testing.T) {
	heap := func(cycles, live, objects, goal, footprint int64) sample {
		stats := runtimeStats{cycles: cycles, live: live, objects: objects, goal: goal, mapped: objects, softLimit: 1000}
		return sample{runtimeStats: stats, footprint: footprint}
	}
	withoutSoftLimit := func(s sample) sample {
		s.softLimit = unlimited
		return s
	}
	steady := heap(1, 500, 500, 950, 0)
	fragmented := heap(1, 500, 720, 950, 0)
	fragmented.mapped = 820
	for name, test := range map[string]struct {
		before, now sample
		virtual     bool
		free        int64
		collect     bool
	}{
		"garbage below GOMEMLIMIT":        {steady, heap(1, 500, 940, 950, 0), false, 500, false},
		"a burst since the collection":    {steady, heap(1, 500, 900, 950, 350), false, 150, false},
		"a footprint beyond the heap":     {steady, heap(1, 500, 600, 950, 350), false, 400, false},
		"a burst that has been collected": {heap(1, 500, 900, 950, 350), heap(2, 700, 900, 950, 360), false, 290, false},
		"requests that have ended":        {heap(1, 850, 850, 950, 300), heap(1, 850, 850, 950, 0), false, 450, false},
		"requests that have left garbage": {heap(1, 850, 850, 1700, 800), heap(1, 850, 850, 1700, 0), false, 950, true},
		"some garbage with a late goal":   {steady, heap(1, 600, 790, 1200, 0), false, 400, false},
		"much garbage with a late goal":   {steady, heap(1, 600, 810, 1200, 0), false, 400, true},
		"a close goal without GOMEMLIMIT": {steady, withoutSoftLimit(heap(1, 450, 800, 900, 0)), false, 550, true},
		"a safe goal without GOMEMLIMIT":  {steady, withoutSoftLimit(heap(1, 400, 790, 800, 0)), false, 600, false},
		"a runtime that is behind":        {steady, heap(1, 700, 900, 850, 0), false, 300, true},
		"a runtime that is a little late": {steady, heap(1, 700, 870, 850, 0), false, 300, false},
		"nothing to collect":              {steady, heap(1, 990, 1000, 1980, 0), false, 10, false},
		"fragmentation":                   {steady, fragmented, false, 500, false},
		"fragmentation under a ulimit":    {steady, fragmented, true, 400, true},
	} {
		e := estimator{previous: test.before}
		if test.before.cycles == test.now.cycles {
			e.baseline = test.before.footprint
		}
		got, collect := e.read(Allowance{Limit: 1000, Available: 1000, Virtual: test.virtual}, test.now)
		if got.Free != test.free || collect != test.collect {
			t.Errorf("%s: got %d free bytes and a collection: %v, want %d and %v", name, got.Free, collect, test.free, test.collect)
		}
	}
}

func TestFragmentedMemoryThatGetsUsedCountsOnce(t *testing.T) {
	var e estimator
	free := func(mapped, objects int64) int64 {
		stats := runtimeStats{mapped: mapped, objects: objects, live: objects}
		r, _ := e.read(Allowance{Limit: 1000, Available: 1000, Virtual: true}, sample{runtimeStats: stats})
		return r.Free
	}
	if got := free(700, 400); got != 300 {
		t.Errorf("after the heap has grown beside 300 unused bytes, %d are free, want 300", got)
	}
	if got := free(700, 650); got != 300 {
		t.Errorf("after 250 of those bytes have been used, %d are free, want 300", got)
	}
}
