package admission

import (
	"math"
	"time"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/memlimit"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// This file keeps a process below its hard memory limit. Fixed budgets cannot do that without harm: all of them would have
// to fit at once, whereas a workload usually needs most of the memory for one. So every decision here has the same form.
// Work may proceed if the process has the headroom for it, and otherwise only within the small [config.Budgets]. Those keep
// a node serving when the application itself has filled the memory.

// A Gauge measures the headroom of the process; see [memlimit.Gauge].
type Gauge interface {
	Notice(size int64)
	AwaitCollection(size int64)
	Headroom(demand int64) memlimit.Headroom
}

// A hardLimit is what a controller knows about the process's memory limit. It is read-only.
type hardLimit struct {
	Gauge
	config.Budgets
}

const (
	// requestOverhead is a generous guess at the memory of a request without its message, and at that of a connection.
	requestOverhead = 32 << 10

	// resultFactor times the size of a result covers the Go value and its encoding.
	resultFactor = 2

	// A client that holds at most lightBytes is limited only by the number of requests, so that uploads do not lock it out.
	lightBytes = 16 << 10

	// recheckInterval is how often waiting calls look for memory that the application has freed.
	recheckInterval = 100 * time.Millisecond
)

// SetHardLimit makes the controller keep the process below a hard memory limit. Call it before the node is configured.
func (c *Controller) SetHardLimit(g Gauge, b config.Budgets) { c.hard = &hardLimit{g, b} }

// Demand returns a generous guess at the memory of the running requests.
func (c *Controller) Demand() int64 { return c.demandOf(c.Usage()) }

func (c *Controller) demandOf(running, bytes int64) int64 {
	return running*requestOverhead + (bytes+c.results.inTransit.Load())*memlimit.DemandFactor
}

// headroom requires a hard limit. It takes no lock.
func (c *Controller) headroom() memlimit.Headroom {
	return c.hard.Headroom(c.demandOf(c.running.Load(), c.bytes.Load()))
}

// notice is [Gauge.Notice], if there is a hard limit. The caller must not hold mu.
func (c *Controller) notice(size int64) {
	if c.hard != nil {
		c.hard.Notice(size)
	}
}

// beforeAllocating is like notice, and may also wait for a garbage collection. The caller must hold no lock.
func (c *Controller) beforeAllocating(size int64) {
	if c.hard != nil {
		c.hard.Notice(size)
		c.hard.AwaitCollection(size)
	}
}

// lacksHeadroom reports whether size more bytes would bring the process near its hard limit.
func (c *Controller) lacksHeadroom(size int64) bool {
	return c.hard != nil && size > c.headroom().Near
}

// NearMemoryLimit reports whether the process lacks the headroom for another request or connection.
func (c *Controller) NearMemoryLimit() bool { return c.lacksHeadroom(requestOverhead) }

// lacksHeadroomForUpload reports whether an upload that has reached size bytes would bring the process near its hard limit.
func (c *Controller) lacksHeadroomForUpload(size int64) bool {
	if c.hard == nil {
		return false
	}
	// All that is arriving has yet to be joined into messages. Some admitted messages have yet to be decoded, and so has this.
	return c.lacksHeadroom(c.buffered.Load() + c.bytes.Load()/2 + size)
}

// checkBudgets is the check for a new request that lacks headroom. The request holds charged bytes, and needs more. The
// caller holds mu, and has closed the caches.
func (c *Controller) checkBudgets(quota *Quota, charged, more int64) *rpcerr.Error {
	heldByClient := charged
	if quota != nil {
		heldByClient = quota.bytes.Load()
	}
	switch budgets := c.hard.Budgets; {
	case c.leavesHalfFree(c.demandOf(c.running.Load(), c.bytes.Load()+more)):
		return nil
	case c.running.Load() >= budgets.MaxInFlight:
		return nearLimitError("in_flight", budgets.MaxInFlight, "requests")
	case heldByClient+more > lightBytes && c.bytes.Load()+more > budgets.MaxInFlightBytes:
		return nearLimitError("in_flight_bytes", budgets.MaxInFlightBytes, "bytes of requests")
	}
	return nil
}

// leavesHalfFree reports whether the memory of the node's work is small beside what is still free. If the process is near
// its limit nonetheless, the cause is the application's own data, and rejecting work would gain little.
func (c *Controller) leavesHalfFree(work int64) bool { return 2*work < c.headroom().Free }

func nearLimitError(limit string, value int64, what string) *rpcerr.Error {
	return rpcerr.LimitError(limit, value, rpcerr.ExecutedNo,
		"the node's process is near its memory limit, and takes only %d %s at once; retry later, or give it more memory", value, what)
}

// CheckLink returns an error if the process has no memory for a client's connection besides the open ones.
func (c *Controller) CheckLink(open int) *rpcerr.Error {
	c.notice(requestOverhead)
	if c.NearMemoryLimit() && int64(open) >= c.hard.MaxLinks {
		return nearLimitError("links", c.hard.MaxLinks, "connections")
	}
	return nil
}

// MayKeepLeases reports whether intermediate results of size bytes in total may be in memory. They can go to disk
// instead, so they leave as much free as they take.
func (c *Controller) MayKeepLeases(size int64) bool {
	return !c.lacksHeadroom(size) || size <= c.hard.LeaseMemoryBytes
}

// mayAddOptional is the same rule for size more bytes that only improve throughput.
func (c *Controller) mayAddOptional(size int64) bool {
	total := c.bytes.Load() + size
	return !c.lacksHeadroom(total) || total <= c.hard.MaxInFlightBytes/4
}

// hasHeadroom reports whether the process has the memory for another result of the account, besides those that are being
// computed. Waiting costs less than a rejection, so results leave as much free as they take. The unread ones of the
// account's own client count twice, so that a slow reader stops before the others do.
func (a *account) hasHeadroom() bool {
	c := a.controller
	computing := c.results.computing + a.forecast.size
	needed := (resultFactor+1)*computing + c.results.unread.Load() + a.quota.unread.Load()
	return !c.lacksHeadroom(needed) || c.results.bytes < c.hard.MaxInFlightBytes/nodeResultDivisor || a.fitsShareOfMargin()
}

// mayExhaustMemory reports whether the predicted results would not fit if all waiting calls started. It assumes that the other
// waiting accounts are like this one.
func (a *account) mayExhaustMemory() bool {
	c := a.controller
	calls := int64(a.waiting.Len()) * int64(c.results.waiting.Len())
	return calls > 0 && a.forecast.size >= minLargeItem && c.lacksHeadroom(resultFactor*(c.results.computing+calls*a.forecast.size))
}

// fitsShareOfMargin reports whether the account, with another result, would stay within an equal share of the memory between
// the two levels of headroom. That margin keeps a light account from waiting for a batch, a slow reader or its ancestors.
func (a *account) fitsShareOfMargin() bool {
	c := a.controller
	headroom := c.headroom()
	margin := headroom.Critical - max(headroom.Near, c.results.unread.Load()) // the JSON protocol may yet copy those results
	own := (a.calls()+1)*a.forecast.size + a.quota.unread.Load()
	return resultFactor*own <= margin/max(c.results.charged, 1)
}

// scheduleRecheck makes the waiting calls try again soon, because nothing announces it when the application frees memory.
// The timer repeats until no call waits. The caller holds results.mu.
func (c *Controller) scheduleRecheck() {
	if c.hard == nil || c.results.recheckDue || c.results.waiting.Len() == 0 {
		return
	}
	c.results.recheckDue = true
	time.AfterFunc(recheckInterval, func() {
		c.notice(math.MaxInt64)
		c.results.mu.Lock()
		defer c.results.mu.Unlock()
		c.results.recheckDue = false
		c.grantWaiting()
		c.scheduleRecheck()
	})
}
