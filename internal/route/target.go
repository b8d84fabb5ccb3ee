package route

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"
)

// Node is what a choice has to know about a node. The zero Node runs nothing and is
// trusted. ID is set once, before a [Table] knows the node.
type Node struct {
	ID       string
	InFlight atomic.Int64 // calls that wait for an answer of the node; for this node, commands that it runs
	Suspect  atomic.Bool  // calls go to other nodes if they can

	Owner any // what the node stands for; the table never looks at it

	name atomic.Uint64 // a hash of the node's name; see SetName
}

// Place is a function with some locs at a node. The node keeps the same Place while it
// offers the function, whatever else it changes: calls have paid for what is known
// about its health. Only the health changes. With a pointer or a func for R a Place
// fills a cache line, so that a choice reads one line of each place and one of its
// node.
type Place[R any] struct {
	Node       *Node
	Run        R // runs a call at the place; the owner of the table provides it and gets it back
	Health     Health
	Idempotent bool  // a call may run twice
	Shape      Shape // of the arguments that it takes
}

// Sound reports whether calls should go to the place: it is not ejected, and its node
// is not suspect.
func (p *Place[R]) Sound() bool {
	return !p.Health.Ejected() && !p.Node.Suspect.Load()
}

// may reports whether the call may go to the place, after what earlier attempts have shown.
func (p *Place[R]) may(q *Query) bool {
	return (p.Idempotent || !q.Again) && (q.Refused == nil || !slices.Contains(q.Refused, p.Shape))
}

// failsAlone reports whether most calls fail at p, and far fewer at o, which may be nil.
func (p *Place[R]) failsAlone(o *Place[R]) bool {
	return o != nil && p.Health.failing.Load()-o.Health.failing.Load() > always/2
}

// Health is what recent calls say about a place: how long they took, and whether the
// place works at all. The zero Health knows no call, and attracts some: that is how it
// learns. It is safe for concurrent use. If several calls end at the same moment, the
// result of some of them may be lost.
//
// A place that fails is ejected: it gets no calls at all. A place that is merely slow
// need not be ejected, since the lesser of two loads is chosen. One draw in [explore]
// makes sure that a slow place is not forgotten.
//
// Times are on [Home.Clock].
type Health struct {
	ns         atomic.Int64 // the average latency; 0 if it is unknown
	averagedAt atomic.Int64 // when ns was set, or when the first call began; 0 before that

	ejectedUntil atomic.Int64 // when the place may be tried again; 0 if it is not ejected
	failed       atomic.Int32 // calls in a row that failed because of the place
	ejections    atomic.Int32 // how often the place was ejected since it was last found trustworthy
	succeeded    atomic.Int32 // calls that succeeded since it was ejected

	failing atomic.Int32 // the part of the calls that fail, whatever the reason, of always
}

// always is the failing of a place where every call fails.
const always = 1 << 16

const (
	// latencyWeight: a call counts for an eighth of the average before it, and for more
	// after a gap:
	//
	//	average += (took - average) × max(1/8, gap/(gap + latencyMemory))
	//
	// No single call upsets the average of a place that gets calls all the time. A
	// place that rarely gets a call, because it was slow, soon has an average that
	// shows how fast it is now, however few calls there are.
	latencyWeight = 8
	latencyMemory = time.Second

	// failingWeight is the same for the part of the calls that fail, except that a failure
	// after a gap counts for no more than others: a function may return errors now and
	// then everywhere. Four failures in a row make a place look worse than one without.
	failingWeight = 16

	// failedLatency is the least latency that a failure counts for: a place that fails
	// at once must not look fast.
	failedLatency = 10 * time.Millisecond

	// worstLatency bounds the average that failures add up to, so that some dozen
	// successes make up for them.
	worstLatency = time.Minute

	// ejectAfter is how many failures in a row eject a place. The place is then ejected
	// for
	//
	//	min(minEjection × 2^(ejections-1), maxEjection) × (0.75 to 1.25)
	//
	// With fewer failures bad luck would eject it. With more, callers would pay for
	// what is already known. The spread keeps the nodes that have ejected a place from
	// all coming back at once.
	//
	// After that time the place gets one call at a time. returnAfter successes bring it
	// back, and one failure ejects it for longer. After trustAfter successes its past
	// is forgotten. Until then a place that comes and goes is ejected for longer each
	// time.
	ejectAfter  = 5
	returnAfter = 3
	trustAfter  = 100
	minEjection = time.Second
	maxEjection = 30 * time.Second
)

// Verdict is what the end of a call says about the place where it ran.
type Verdict uint8

// The verdicts.
const (
	NoVerdict Verdict = iota // the call would have failed anywhere
	Fine                     // the call succeeded
	Failing                  // the call failed: only other places can tell whether this one is to blame
	GivenUp                  // the caller ended the call, which would have taken longer
	Full                     // the place refused the call, because too many run there: it is well, but calls should go to other places
	Faulty                   // the place is to blame
)

// Latency returns how long a call takes at the place, on average; 0 if it is unknown.
func (h *Health) Latency() time.Duration { return time.Duration(h.ns.Load()) }

// Ejected reports whether the place gets no calls except probes.
func (h *Health) Ejected() bool { return h.ejectedUntil.Load() != 0 }

// Add adds a call that took d and ended at now. probe says that the call was a probe of
// an ejected place.
func (h *Health) Add(now int64, d time.Duration, v Verdict, probe bool) {
	switch v {
	case Fine:
		h.fails(now, false)
	case Failing, Faulty:
		h.fails(now, true)
	case NoVerdict, GivenUp, Full:
	}
	switch v {
	case Fine:
		h.works(probe)
		h.average(now, d)
	case Failing:
		h.works(probe)
		if h.ns.Load() == 0 {
			h.average(now, max(d, failedLatency))
		}
		h.averagedAt.Store(now)
	case GivenUp:
		if int64(d) > h.ns.Load() {
			h.average(now, d)
		}
	case Full:
		h.worsen(now, d)
	case Faulty:
		h.worsen(now, d)
		failed := h.failed.Add(1)
		if until := h.ejectedUntil.Load(); probe || until == 0 && failed >= ejectAfter {
			h.eject(now, until)
		}
		return
	}
	if probe {
		h.probed(now)
	}
}

// works notes that the place has run a call.
func (h *Health) works(probe bool) {
	if h.failed.Load() != 0 {
		h.failed.Store(0)
	}
	if h.ejections.Load() == 0 && !h.Ejected() { // a failure may have ejected the place just when the past was forgotten
		return
	}
	n := h.succeeded.Add(1)
	if n == 1 && probe {
		h.ns.Store(0) // the latency before, and that of the failures, is past
	}
	if n >= returnAfter && h.Ejected() {
		h.ejectedUntil.Store(0)
	}
	if n >= trustAfter {
		h.ejections.Store(0)
	}
}

// eject ejects the place, unless another call has done so.
func (h *Health) eject(now, until int64) {
	times := h.ejections.Load() + 1
	if h.ejectedUntil.CompareAndSwap(until, now+ejection(times)) {
		h.ejections.Store(times)
		h.succeeded.Store(0)
		h.failed.Store(0)
	}
}

// ejection returns how long the n-th ejection of a place lasts, in nanoseconds.
func ejection(n int32) int64 {
	d := int64(min(minEjection<<min(n-1, 10), maxEjection))
	return d*3/4 + rand.Int64N(d/2+1)
}

// begin notes that the first call begins, unless one has.
func (h *Health) begin(now int64) {
	if h.ns.Load() == 0 {
		h.averagedAt.CompareAndSwap(0, now)
	}
}

// average adds a latency to the average.
func (h *Health) average(now int64, d time.Duration) {
	took := max(int64(d), 1)
	before, gap := h.ns.Load(), now-h.averagedAt.Load()
	h.averagedAt.Store(now)
	after := took
	if before != 0 {
		after = before + part(took-before, gap, latencyWeight)
	}
	h.ns.CompareAndSwap(before, max(after, 1)) // if several calls end at once, one of them may be lost without harm
}

// fails adds a call to the part of the calls that fail.
func (h *Health) fails(now int64, failed bool) {
	before := h.failing.Load()
	after := before
	switch {
	case failed:
		after += (always - before) / failingWeight
	case before >= failingWeight:
		after += int32(part(-int64(before), now-h.averagedAt.Load(), failingWeight))
	default:
		after = 0
	}
	if after != before {
		h.failing.CompareAndSwap(before, after)
	}
}

// part returns how much of a difference to an average counts, gap after the call before.
func part(difference, gap, weight int64) int64 {
	if gap <= int64(latencyMemory)/(weight-1) {
		return difference / weight
	}
	return int64(float64(difference) * float64(gap) / float64(gap+int64(latencyMemory)))
}

// worsen doubles the average.
func (h *Health) worsen(now int64, d time.Duration) {
	before := h.ns.Load()
	after := max(2*before, int64(d), int64(failedLatency))
	h.averagedAt.Store(now)
	h.ns.CompareAndSwap(before, min(after, int64(worstLatency)))
}

// probe reports whether an ejected place may get a call now. The caller that gets true
// makes that call. Until the call ends, or for maxEjection at most, it is the only one.
func (h *Health) probe(now int64) bool {
	until := h.ejectedUntil.Load()
	return until != 0 && now >= until && h.ejectedUntil.CompareAndSwap(until, now+int64(maxEjection))
}

// probed allows the next probe, because this one has ended.
func (h *Health) probed(now int64) {
	if until := h.ejectedUntil.Load(); until > now {
		h.ejectedUntil.CompareAndSwap(until, now)
	}
}
