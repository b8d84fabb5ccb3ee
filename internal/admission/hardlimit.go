package admission

import (
	"fmt"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/memlimit"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// This file has the rule that keeps a process below its hard memory limit: work may take memory if the process, as
// measured, has that much free besides a margin. [Controller.fits] is the rule. The rest of this file applies it to what
// arrives at a node. hardlimit_running.go and hardlimit_copy.go apply it to the calls that have been admitted.

const (
	// requestOverhead is the memory of a request without its message, and that of a connection.
	requestOverhead = 32 << 10

	// A message or a result is in memory twice: encoded, and as a Go value.
	copies = 2

	// The margin is a third of the node's load, and at most a fifth of the available memory.
	marginDivisor    = 3
	maxMarginDivisor = 5
)

// A priority is the percentage of the margin that a claim may use. New work has none.
type priority int64

const (
	// preferred is for running calls and for clients that ask for little, so that a burst of new work fails neither.
	preferred priority = 25
	// inGraph is for the commands of a call graph. One failure loses the work of them all, and MaxParallel bounds their number.
	inGraph priority = 75
)

// A Gauge measures the memory of the process; see [memlimit.Gauge].
type Gauge interface {
	Read(footprint, size int64) memlimit.Reading
	Measure() memlimit.Reading
	Recount()
}

// ExplicitSettings says which limits the user has set. Each of those stays in force however little memory is free.
type ExplicitSettings struct{ MaxInFlight, MaxInFlightBytes, MaxLinks, LeaseMemoryBytes bool }

// A hardLimit is the state of a controller whose process has a hard memory limit.
type hardLimit struct {
	gauge    Gauge
	explicit ExplicitSettings

	copying   atomic.Int64 // the bytes of values that are being encoded or decoded; see BeginCopy
	resumed   atomic.Int64 // the memory of the calls that have just ended their wait; see AwaitRoom
	unread    atomic.Int64 // the bytes of large results that clients have yet to read
	uncharged atomic.Int64 // the bytes of items and downloads that do not count toward MaxInFlightBytes

	copyEnded chan struct{} // holds at most one signal; see waitToBeginCopy
}

// SetHardLimit makes the controller keep the process below a hard memory limit. Call it before the node serves.
func (c *Controller) SetHardLimit(gauge Gauge, explicit ExplicitSettings) {
	c.hard = &hardLimit{gauge: gauge, explicit: explicit, copyEnded: make(chan struct{}, 1)}
}

// limitsBytes reports whether the hard limit applies to the bytes of requests and results.
func (c *Controller) limitsBytes() bool { return c.hard != nil && !c.hard.explicit.MaxInFlightBytes }

// Footprint returns the memory that the node's work accounts for. It requires a hard limit.
func (c *Controller) Footprint() int64 {
	c.makeCountsExact()
	return c.footprint()
}

// footprint is like Footprint, but takes no lock, and so may be too high. An unread result has only its encoding left.
func (c *Controller) footprint() int64 { return c.load(ExplicitSettings{}) - c.hard.unread.Load() }

// load returns the memory that the node's work takes at its peak, without the parts for which omitted has a setting.
func (c *Controller) load(omitted ExplicitSettings) (size int64) {
	if !omitted.MaxInFlight {
		size += requestOverhead * c.running.Load()
	}
	if !omitted.MaxInFlightBytes {
		size += copies * (c.bytes.Load() + c.hard.copying.Load() + c.hard.uncharged.Load())
	}
	return size
}

// A claim asks for memory.
type claim struct {
	size    int64 // the bytes that will be allocated now
	pending int64 // the bytes that will follow, and must fit too
	held    int64 // what the claimant holds outside of the node's load

	priority      priority
	besideGarbage bool // the claim must fit even if no garbage is collected
}

// fits reports whether the process has room for a claim once its garbage is collected, and returns the reading that says so.
// The caller does not hold mu.
func (c *Controller) fits(cl claim) (bool, memlimit.Reading) {
	r := c.hard.gauge.Read(c.footprint(), cl.size)
	if c.fitsReading(cl, r) && r.Collection == nil {
		return true, r
	}
	r = c.hard.gauge.Measure() // an old reading is no reason to reject or delay work
	return c.fitsReading(cl, r), r
}

// fitsReading is fits for one reading.
//
// The margin is for what no reading shows yet: garbage, and the allocations of running functions. It grows with the node's
// load, because a guest can answer only for its own work. The host's data is just memory that is not free.
func (c *Controller) fitsReading(cl claim, r memlimit.Reading) bool {
	if c.load(c.hard.explicit)+cl.held < r.Negligible() {
		return true // rejecting so little could not save the process
	}
	requests := requestOverhead * c.running.Load() // they count twice, because rejecting a flood of them makes garbage too
	margin := min((c.load(ExplicitSettings{})+requests+cl.held)/marginDivisor, r.Available/maxMarginDivisor)
	margin -= margin * int64(cl.priority) / 100
	// A copy usually allocates its buffer at once, so the reading covers it, unless it waits for a collection. New work
	// leaves room for all copies nonetheless, and another copy waits for them; see tryBeginCopy.
	if cl.priority == 0 || r.Collection != nil {
		cl.pending += c.hard.copying.Load()
	}
	free := r.Free
	if cl.besideGarbage {
		free = min(free, r.Unused)
	}
	return cl.size+cl.pending+margin <= free
}

// checkArrival returns an error if a new request has no room to grow by more bytes. It holds received bytes already. If
// the caller rejects the request with that error, it must pass the error to report.
func (c *Controller) checkArrival(quota *Quota, received, more int64) *rpcerr.Error {
	if c.hard == nil {
		return nil
	}
	heldByClient := received
	if quota != nil {
		heldByClient = quota.bytes.Load()
	}
	cl := claim{size: requestOverhead + more}
	if heldByClient+more <= requestOverhead {
		cl.priority = preferred
	} else {
		cl.pending = received + c.buffered.Load() // all that is arriving has yet to be joined into messages
	}
	ok, r := c.fits(cl)
	// A read loop cannot wait for a collection, so a large message must fit beside the garbage.
	inGarbage := r.Collection != nil && received+more > requestOverhead && c.buffered.Load()+more+r.Negligible() > r.Unused
	if ok && (!inGarbage || c.hard.explicit.MaxInFlightBytes) {
		return nil
	}
	if running := c.running.Load(); running*requestOverhead > c.bytes.Load() { // small requests have filled the memory
		return memoryError("in_flight", running, rpcerr.ExecutedNo)
	}
	return memoryError("in_flight_bytes", c.bytes.Load(), rpcerr.ExecutedNo)
}

// CheckLink returns an error if the process has no memory for a client's connection besides the open ones. The caller
// must hold no lock.
func (c *Controller) CheckLink(open int) *rpcerr.Error {
	if c.hard == nil || c.hard.explicit.MaxLinks {
		return nil
	}
	if ok, _ := c.fits(claim{size: requestOverhead, held: int64(open) * requestOverhead}); ok {
		return nil
	}
	return c.report(memoryError("links", int64(open), rpcerr.ExecutedNo), nil)
}

// MayKeepLeases reports whether intermediate results of size bytes in total may be in memory. They can go to disk
// instead, so they leave as much free as they take.
func (c *Controller) MayKeepLeases(size int64) bool {
	if c.hard == nil || c.hard.explicit.LeaseMemoryBytes {
		return true
	}
	ok, _ := c.fits(claim{size: size, held: size})
	return ok
}

// SocketAllowance returns how many unread bytes the node's sockets may hold while it rejects work for lack of memory. It
// is little, because the node cannot reject those bytes, and they multiply before a reading shows them. ok is false if they
// count toward no limit.
func (c *Controller) SocketAllowance() (bytes int64, ok bool) {
	if c.hard == nil {
		return 0, false
	}
	r := c.hard.gauge.Read(c.footprint(), 0)
	return r.Negligible(), r.Sockets
}

// mayAddOptional is the same rule for size more bytes that only improve throughput.
func (c *Controller) mayAddOptional(size int64) bool {
	if !c.limitsBytes() {
		return true
	}
	ok, _ := c.fits(claim{size: size, pending: c.bytes.Load()})
	return ok
}

// memoryError returns the error for work that does not fit. It names a limit that callers know how to retry. held is what
// the node holds in the unit of that limit, and so the most that fits now.
func memoryError(limit string, held int64, executed rpcerr.Executed) *rpcerr.Error {
	message := "the node's process is too near its memory limit for more work; retry later, or give it more memory"
	if executed == rpcerr.ExecutedYes { // MaxConcurrent is no general remedy, because it does not limit unread results
		message = "the function has run, but the node's process is too near its memory limit to send the result; make fewer calls at a time, or give it more memory"
	}
	e := rpcerr.LimitError(limit, max(held, 1), executed, "%s", message)
	e.Details[rpcerr.DetailReason] = rpcerr.ReasonMemory
	return e
}

// report tells the operator about a rejection if that is for lack of memory, and returns it. quota is that of the rejected
// client, or nil. The caller must hold no lock, because report logs.
func (c *Controller) report(e *rpcerr.Error, quota *Quota) *rpcerr.Error {
	if !e.LacksMemory() {
		return e
	}
	c.hard.gauge.Recount()
	// Rejections make garbage too, so a flood of them must not keep the collector from the processor. A call that has run
	// must not yield, because its result would stay alive while all other calls allocate theirs.
	if e.Executed == rpcerr.ExecutedNo {
		runtime.Gosched()
	}
	footprint := c.footprint()
	r := c.hard.gauge.Read(footprint, 0)
	if quota != nil && c.limitsBytes() && quota.holdBack(r) {
		time.AfterFunc(time.Second, func() { c.restoreBudget(quota) })
	}
	cause := fmt.Sprintf("calls take about %d MiB, and their copies and a margin must fit the %d MiB that are free below the limit of %d MiB",
		footprint>>20, max(r.Free, 0)>>20, r.Limit>>20)
	c.node.Refusals.Add(observe.Refusal{Reason: rpcerr.ReasonMemory, Cause: cause, Host: "a caller", OwnFault: true})
	c.node.Counters.Add(observe.MemoryRejections, 1)
	const message = "rejecting work near the memory limit; give the process more memory, or set MPREG_MEMORY_LIMIT_BYTES if the limit is wrong"
	if c.node.LogThrottle.Allow(message) {
		c.node.Log.Warn(message, "limit_bytes", r.Limit, "available_bytes", r.Available, "free_bytes", r.Free, "calls_bytes", footprint)
	}
	return e
}
