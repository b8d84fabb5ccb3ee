package route

import (
	"math"
	"math/bits"
	"sync/atomic"
	"time"
)

// A limit holds for one period, and then grows by 1, 3, 7 and so on, because other coordinators may have freed capacity
// that only a call would reveal. After limitPeriods it is forgotten.
const (
	minLimitPeriod = time.Second
	maxLimitPeriod = 8 * time.Second // unless calls take longer
	limitPeriods   = 8
)

// overloadMemory is for how long after a rejection any timeout is blamed on the target's queue.
const overloadMemory = int64(30 * time.Second)

// NoTimeout is the timeout of a call without a deadline.
const NoTimeout = time.Duration(math.MaxInt64)

// Capacity is the part of a target's health that estimates how many of this node's calls may be in flight there before a
// further one fails. There is no limit until it rejects one. It is safe for concurrent use, but simultaneous updates may be lost.
//
// Timestamps are from [Local.Clock].
type Capacity struct {
	health *Health
	class  int // index in limits
}

// Capacity returns the target's capacity for calls with about the given timeout.
func (t *Target[R]) Capacity(timeout time.Duration) Capacity {
	class := bits.Len64(uint64(max(timeout.Milliseconds(), 0)))
	return Capacity{&t.Health, min(class, len(limits{})-1)}
}

// limits has a limit for each power of two of the timeout in milliseconds. How long a queue may be depends on the timeout, and
// the failures of one client's short timeouts must not move the keys of another.
type limits [20]atomic.Pointer[limit]

// A limit is a number of calls in flight at which a target was full. It is immutable.
type limit struct {
	calls  int64
	slots  int64 // how many calls the target runs at once, for all coordinators; 0 if unknown
	since  int64
	period time.Duration

	overloadedAt int64 // when a call was last rejected, or was short of time after it had certainly been queued
}

// Begin counts a call as in flight, and returns the number of calls ahead of it.
func (h *Health) Begin() (ahead int64) { return int64(h.inFlight.Add(1)) - 1 }

// End undoes Begin.
func (h *Health) End() { h.inFlight.Add(-1) }

// InFlight returns the number of calls between Begin and End.
func (h *Health) InFlight() int64 { return int64(h.inFlight.Load()) }

// HasRejected reports whether the target has ever rejected a call. Until then, its [Capacity] is unlimited.
func (h *Health) HasRejected() bool { return h.limits() != nil }

func (h *Health) limits() *limits {
	if t := h.trouble.Load(); t != nil {
		return t.limits.Load()
	}
	return nil
}

// Reject records that a target with the given slots has rejected a call after d. ahead is from Begin.
func (c Capacity) Reject(now int64, d time.Duration, ahead, slots int64) {
	next := limit{calls: ahead, slots: slots, since: now, period: max(minLimitPeriod, d), overloadedAt: now}
	if l, age := c.current(now); l != nil {
		next.calls = min(ahead, l.grown(age))
		if ahead < slots && d > c.timeout()/8 { // other coordinators fill the queue, and each attempt to return costs a call
			next.period = max(next.period, min(2*l.period, maxLimitPeriod))
		}
	}
	if !c.health.HasRejected() {
		c.health.troubled().limits.CompareAndSwap(nil, new(limits))
	}
	c.health.limits()[c.class].Store(&next)
}

// RecordLate records a call that used most of its time, d, or that missed its deadline. A queue accepts more calls than it
// can finish in time, so the first keeps a limit from growing, and the second lowers it.
//
// Neither creates a limit, and a call that may not have been queued cannot keep one for long. Otherwise a client with slow
// input or short timeouts could move the keys of others.
func (c Capacity) RecordLate(now int64, d time.Duration, ahead int64, missed bool) {
	l, age := c.current(now)
	if l == nil {
		return
	}
	next := *l
	switch {
	case ahead >= l.slots:
		next.overloadedAt = now
	case !missed, now-l.overloadedAt > overloadMemory:
		return
	}
	if missed {
		next.calls = min(max(ahead, 1), l.grown(age))
	}
	next.since = now
	next.period = max(min(l.period, maxLimitPeriod), d)
	c.health.limits()[c.class].Store(&next)
}

// Full reports whether a call should go to another target if it can.
func (c Capacity) Full(now int64) bool {
	l, age := c.current(now)
	return l != nil && c.health.InFlight() >= l.grown(age)
}

// Fits reports whether there is no reason to expect the rejection of a call that has the given number ahead of it. A call
// that only probes for more capacity does not fit.
func (c Capacity) Fits(now, ahead int64) bool {
	l, _ := c.current(now)
	return l == nil || ahead < l.calls
}

// Estimate returns how many calls a similar target can probably run without queuing them. It is at least 1.
func (c Capacity) Estimate() int64 {
	l := c.latest()
	if l == nil {
		return math.MaxInt64
	}
	return max(min(l.calls, l.slots), 1)
}

// timeout returns the upper bound of the timeouts that c is for.
func (c Capacity) timeout() time.Duration { return time.Millisecond << c.class }

// latest returns the limit, which may have expired, or nil.
func (c Capacity) latest() *limit {
	if all := c.health.limits(); all != nil {
		return all[c.class].Load()
	}
	return nil
}

// current returns the limit, or nil, and its age in periods.
func (c Capacity) current(now int64) (_ *limit, age int64) {
	l := c.latest()
	if l == nil {
		return nil, 0
	}
	age = max(now-l.since, 0) / int64(l.period)
	if age >= limitPeriods {
		c.health.limits()[c.class].CompareAndSwap(l, nil)
		return nil, 0
	}
	return l, age
}

func (l *limit) grown(age int64) int64 { return l.calls + 1<<age - 1 }
