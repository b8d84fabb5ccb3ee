package route

import "time"

// A target that loses every comparison gets no calls, so nothing would correct its
// estimates. It therefore wins one comparison in exploreEvery, which is enough at high
// call rates, and any comparison in which its estimates have expired.
const (
	exploreEvery = 32
	expireAfter  = int64(15 * time.Second)

	// hopLatency is roughly the cost of forwarding a call.
	hopLatency = int64(time.Millisecond)
)

// pick chooses among n remote candidates and local, which may be nil, and returns the
// target and its load. It uses a single random number.
func (t *Table[R]) pick(local *Target[R], c *candidates[R], n int) (*Target[R], load) {
	random := t.random()
	i, j := drawTwo(random, n)
	target, other := local, c.at(i) // the local target always competes, because it saves a hop
	if local == nil {
		if n == 1 {
			return other, t.loadOf(other)
		}
		target = c.at(j)
	}
	x, y := t.loadOf(target), t.loadOf(other)
	switch {
	case y.less(x):
		target, other, x, y = other, target, y, x
	case local != nil && x.unbeatable():
		return target, x
	}
	if (random%exploreEvery == 0 || t.Expired(other, target)) && y.latency < lastResort && x.less(y) {
		return other, y
	}
	return target, x
}

// Expired reports whether target should get a call in place of rival because its
// estimates are too old to hold against it.
//
// The rival's last sample stands in for the current time, which saves reading the clock
// on almost every call. Calls in flight are not an estimate and still count. If the rival
// itself is rarely called, nothing expires: a broken target would get every other call.
func (t *Table[R]) Expired(target, rival *Target[R]) bool {
	sampledAt := rival.Health.sampledAt.Load()
	if sampledAt-target.Health.sampledAt.Load() <= expireAfter {
		return false
	}
	inFlight := rival.Node.inFlight.Load()
	interval := t.local.Clock() - sampledAt + rival.Health.latency.Load()/(max(inFlight, 0)+1)
	return target.Node.inFlight.Load() <= inFlight && interval < expireAfter/2
}

// drawTwo derives two distinct indexes below n from random; both are 0 if n is 1. Taking
// the less loaded of two avoids herding with little information (Mitzenmacher, "The Power
// of Two Choices in Randomized Load Balancing", 2001). Each index uses one half of random
// and barely depends on its lowest bits.
func drawTwo(random uint64, n int) (int, int) {
	a := int(random & (1<<32 - 1) * uint64(n) >> 32)
	b := int(random >> 32 * uint64(max(n-1, 1)) >> 32)
	if b >= a && n > 1 {
		b++
	}
	return a, b
}

// load estimates how long a new call would take to succeed: (inFlight + 1) × latency,
// scaled by the relative error rate. The zero value attracts calls.
type load struct {
	inFlight  int64 // calls in flight on the node
	latency   int64 // nanoseconds
	errorRate int32 // scaled by rateScale
	pending   bool  // no latency sample yet; latency is the age of the first call
}

// lastResort is the latency assigned to an ejected or suspect target.
const lastResort = int64(1) << 62

// less reports whether l has a shorter expected wait than o. Latencies within 25% count
// as equal; otherwise noise would send all sequential calls to one of two identical
// targets.
//
// While a target's first call is pending, its age is only a lower bound on the latency,
// so an initial burst is spread by calls in flight.
//
// Only the difference in error rates counts, because an error that occurs everywhere says
// nothing about a target. Without this penalty, a target that fails instantly, say after
// losing its database, would look idle and attract all calls.
func (l load) less(o load) bool {
	if l.latency >= lastResort || o.latency >= lastResort {
		return l.latency < o.latency
	}
	x, y := float64(l.latency), float64(o.latency)
	if l.pending || o.pending {
		x, y = l.estimate(y), o.estimate(x)
	}
	if d := l.errorRate - o.errorRate; d > 0 {
		x *= expectedAttempts(d)
	} else if d < 0 {
		y *= expectedAttempts(-d)
	}
	if d := x - y; d <= y/4 && -d <= x/4 {
		return l.inFlight < o.inFlight
	}
	return float64(l.inFlight+1)*x < float64(o.inFlight+1)*y
}

// estimate returns the latency to compare with another target's latency ns.
func (l load) estimate(ns float64) float64 {
	if l.pending {
		return max(float64(l.latency), ns)
	}
	return float64(l.latency)
}

// expectedAttempts returns the mean number of calls per success. It stays finite at an
// error rate of 100%.
func expectedAttempts(errorRate int32) float64 {
	return rateScale / float64(rateScale+rateScale/1024-errorRate)
}

// unbeatable reports whether a local target with this load is better than any remote one
// could be, which makes exploring pointless.
func (l load) unbeatable() bool { return l.inFlight == 0 && l.latency < hopLatency && l.errorRate == 0 }

// unmeasured reports whether l may be a placeholder rather than a measurement.
func (l load) unmeasured() bool { return l.latency == 0 || l.latency >= lastResort }

// loadOf returns a target's load, which is zero before its first call.
func (t *Table[R]) loadOf(target *Target[R]) load {
	h := &target.Health
	l := load{inFlight: target.Node.inFlight.Load(), latency: h.latency.Load(), errorRate: h.errorRate.Load()}
	if l.latency == 0 || !target.Healthy() {
		return t.loadOfSlow(target, l)
	}
	return l
}

// loadOfSlow is the slow path of loadOf, for unhealthy and unmeasured targets.
func (t *Table[R]) loadOfSlow(target *Target[R], l load) load {
	h := &target.Health
	switch {
	case target.Node.suspect.Load():
		return load{latency: lastResort}
	case h.ejected() && t.local.Clock() < h.ejectedUntil.Load():
		return load{latency: lastResort}
	case h.ejected():
		return load{} // a probe is due
	}
	began := h.sampledAt.Load()
	if began == 0 {
		return load{}
	}
	l.latency, l.pending = 1, true
	if l.inFlight > 0 { // otherwise the first call was not made, or gave no sample
		l.latency = max(t.local.Clock()-began, 1)
	}
	return l
}
