package memlimit

import (
	"runtime/metrics"
	"time"
)

// runtimeStats describes the memory of the Go runtime, in bytes.
type runtimeStats struct {
	mapped   int64 // all that the runtime has mapped
	resident int64 // mapped, without what it has returned to the system
	objects  int64 // heap objects, including garbage
	overhead int64 // stacks, metadata and gaps between objects

	live   int64 // the objects that survived the latest collection
	goal   int64 // the size of objects by which the next collection will have ended
	cycles int64 // the number of collections so far
}

func readRuntime() runtimeStats {
	samples := [...]metrics.Sample{
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/gc/heap/goal:bytes"},
		{Name: "/gc/cycles/total:gc-cycles"},
	}
	metrics.Read(samples[:])
	value := func(i int) int64 { return int64(min(samples[i].Value.Uint64(), unlimited)) }
	total, released, free, objects := value(0), value(1), value(2), value(3)
	return runtimeStats{
		mapped: total, resident: total - released, objects: objects, overhead: total - released - free - objects,
		live: value(4), goal: value(5), cycles: value(6),
	}
}

// Reusable returns the bytes that the runtime has mapped but does not use. They count toward a ulimit for good, although
// later allocations can have them.
func Reusable() int64 {
	now := readRuntime()
	return now.mapped - now.overhead - now.objects
}

// These levels are percentages of the available memory.
const (
	nearPercent     = 80 // new work must stay below this level
	criticalPercent = 90 // work that has been admitted must stay below this level

	// softLimitPercent is the level that garbage should not exceed.
	softLimitPercent = 85

	// minGarbagePercent is how much must have been allocated since the latest collection to justify another.
	minGarbagePercent = 3
)

// A Headroom is the number of bytes that the process can allocate before it reaches each level. Free is the distance
// to the limit itself. All may be negative.
type Headroom struct{ Near, Critical, Free int64 }

// An assessment is what an estimator concludes from one sample.
type assessment struct {
	Headroom

	// slack is Near if all garbage counted. The estimate stays good while much less than that is allocated.
	slack int64

	collection urgency
}

// An urgency says when garbage must be collected, because it would exhaust the memory before the runtime collects it.
type urgency int32

const (
	notNeeded   urgency = iota
	soon                // in the background
	beforeLarge         // before anything large is allocated
	atOnce              // before any request proceeds
)

// An estimator estimates the memory that a process needs.
//
// Garbage must not count, because a healthy process lets it fill GOMEMLIMIT. But the runtime knows the live objects only
// as of its latest collection, and a burst can double them before the next. So the estimate adds the growth of the
// demand since then. The demand is a generous guess at the memory of the running requests.
type estimator struct {
	previous sample
	baseline int64 // the demand at the latest collection, or less

	// survival is the fraction of new objects that survived the latest collection. It is near 0 in a steady state.
	survival float64

	// unusable is the free memory that the runtime had when it last mapped more, at the time grewAt. That memory was too
	// fragmented for the current allocations, yet it counts toward a virtual limit.
	unusable int64
	grewAt   time.Time
}

// A sample is the state of the process at one time.
type sample struct {
	runtimeStats
	demand int64
	at     time.Time
}

func (s *sample) inUse() int64 { return s.overhead + s.objects }

// fragmentationLifetime is how long a finding about fragmentation applies.
const fragmentationLifetime = 5 * time.Second

// observe compares a sample with the previous one.
func (e *estimator) observe(now sample) {
	collected := now.cycles != e.previous.cycles
	if collected {
		e.baseline = min(e.previous.demand, now.demand) // the collection was between the two samples
		allocated := max(e.previous.goal-e.previous.live, 1)
		e.survival = float64(now.live-e.previous.live) / float64(allocated)
	}
	switch {
	case now.mapped > e.previous.mapped && !collected: // a collection may have freed the memory only afterwards
		e.unusable = now.mapped - max(now.inUse(), e.previous.inUse())
		e.grewAt = now.at
	case now.at.Sub(e.grewAt) > fragmentationLifetime:
		e.unusable = 0
	}
	e.previous = now
}

func (e *estimator) assess(a Allowance, now sample) assessment {
	e.observe(now)
	if a.Virtual {
		now.overhead += e.unusable
	}
	growth := now.demand - e.baseline
	if growth < 0 {
		growth /= DemandFactor // requests that end may free only their messages
	}
	if e.survival > 0 && growth >= 0 { // functions allocate too, which the demand does not show
		growth = max(growth, int64(e.survival*float64(now.objects-now.live)))
	}
	needed := now.overhead + min(now.live+growth, now.objects)
	return assessment{
		Headroom:   Headroom{a.level(nearPercent) - needed, a.level(criticalPercent) - needed, a.level(100) - needed},
		slack:      a.level(nearPercent) - now.inUse(),
		collection: a.urgencyAt(&now),
	}
}

func (a Allowance) level(percent int64) int64 { return a.Basis() / 100 * percent }

func (a Allowance) urgencyAt(now *sample) urgency {
	safeGoal := a.level(100 - minGarbagePercent)
	if a.Virtual { // the heap needs more address space than memory
		safeGoal = a.level(criticalPercent)
	}
	collectsInTime := now.overhead+now.goal <= safeGoal
	// Garbage may take a third of the free memory, so that a large heap is not collected all the time.
	free := a.Basis() - now.overhead - now.live
	hasGarbage := now.objects-now.live > max(free/3, a.level(minGarbagePercent))
	switch {
	case collectsInTime || !hasGarbage || now.inUse() <= a.level(nearPercent):
		return notNeeded
	case now.inUse() <= a.level(softLimitPercent):
		return soon
	case now.inUse() <= a.level(criticalPercent):
		return beforeLarge
	}
	return atOnce
}

// SoftLimit returns a suitable GOMEMLIMIT in bytes, or 0 if there is no hard limit.
func (a Allowance) SoftLimit() int64 { return a.level(softLimitPercent) }

// DemandFactor times the size of a message covers the buffers in which it arrives, the message and the decoded arguments.
const DemandFactor = 3
