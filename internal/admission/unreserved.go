package admission

import (
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// This file is the last resort of a process with a hard memory limit. It fails calls that have been admitted, if memory
// that nothing has reserved would otherwise kill the process with all of its calls.

// checkAllocation returns an error if a request that has been admitted would endanger the process by allocating size
// bytes and a margin. The caller does not hold mu.
func (c *Controller) checkAllocation(size, margin int64) *rpcerr.Error {
	if c.hard == nil || size < minLargeResult {
		return nil
	}
	c.notice(resultFactor * size)
	if resultFactor*size+margin > c.headroom().Critical && c.holdsTooMuch(size) {
		return nearLimitError("in_flight_bytes", c.hard.MaxInFlightBytes, "bytes of requests and results")
	}
	return nil
}

// holdsTooMuch reports whether the node's calls hold so much that a process without headroom must fail the one that wants
// size more bytes. The caller does not hold mu.
func (c *Controller) holdsTooMuch(size int64) bool {
	// A user who has set MaxInFlightBytes keeps its rule that results may exceed it.
	derived := c.hard.MaxInFlightBytes < c.node.Config.MaxInFlightBytes
	running, held := c.Usage()
	held += c.results.encoding.Load() + c.results.inTransit.Load()
	return derived && running > 1 && held > c.hard.MaxInFlightBytes && !c.leavesHalfFree(held+size)
}

func (c *Controller) lostResultError() *rpcerr.Error {
	return rpcerr.LimitError("in_flight_bytes", c.hard.MaxInFlightBytes, rpcerr.ExecutedYes,
		"the function has run, but the node's process is too near its memory limit to send the result; "+
			"limit the function with MaxConcurrent, or give the process more memory")
}

// BeginEncoding announces that a result of about size bytes will be encoded. Unless it fails, the caller must call
// EndEncoding afterwards. r is the reservation of the call, or nil. isResponse is false for a result within a call graph.
//
// A burst of results that no reservation covers, such as the first ones of a slow function, could kill the process with all
// of its calls. BeginEncoding fails for those that do not fit.
func (c *Controller) BeginEncoding(size int64, r *Reservation, isResponse bool) *rpcerr.Error {
	if c.hard == nil || size < minLargeResult {
		return nil
	}
	var copies int64
	if isResponse { // the JSON protocol copies each into a message
		copies = c.results.encoding.Load() + c.results.unread.Load()
	}
	if e := c.checkAllocation(size, copies); e != nil && !r.covers(size) {
		return c.lostResultError()
	}
	c.results.encoding.Add(size)
	c.hard.AwaitCollection(size) // only now, because results that wait here must count, or they would pile up
	return nil
}

// EndEncoding undoes BeginEncoding.
func (c *Controller) EndEncoding(size int64) {
	if c.hard != nil && size >= minLargeResult {
		c.results.encoding.Add(-size)
	}
}

// covers reports whether r, which may be nil, was granted for a result of roughly this size, and still counts.
func (r *Reservation) covers(size int64) bool {
	if r == nil {
		return false
	}
	a := r.account
	a.controller.results.mu.Lock()
	defer a.controller.results.mu.Unlock()
	return a.roundOf(r) != nil && size <= 2*r.expected
}

// checkArrival returns an error if the process cannot keep size more bytes of results whose producer does not wait for it.
// Their memory grows between checks, so they stop halfway to the critical level. checkArrival does not block.
func (c *Controller) checkArrival(size int64) error {
	if c.hard == nil {
		return nil
	}
	c.notice(resultFactor * size)
	if headroom := c.headroom(); size > (headroom.Near+headroom.Critical)/2 && c.holdsTooMuch(size) {
		return c.lostResultError()
	}
	return nil
}

// minLargeItem is the size from which an item takes much more memory than admission has allowed for its request.
const minLargeItem = 2 * requestOverhead

// HoldItem announces that a stream keeps an item of size bytes until its reader is ready. Flow control limits each stream,
// but not their sum. Unless HoldItem fails, the caller must call ReleaseItem afterwards.
func (c *Controller) HoldItem(size int64) error {
	if c.hard == nil || size < minLargeItem {
		return nil
	}
	if err := c.checkArrival(size); err != nil {
		return err
	}
	c.results.inTransit.Add(size)
	return nil
}

// ReleaseItem undoes HoldItem. It may wait for a garbage collection, because the stream's next item follows.
func (c *Controller) ReleaseItem(size int64) {
	if c.hard != nil && size >= minLargeItem {
		c.results.inTransit.Add(-size)
		c.hard.AwaitCollection(size)
	}
}

// A Download accounts for a large result or stream item that is arriving from another node. It counts toward no setting,
// only toward a hard limit. It is not safe for concurrent use.
type Download struct {
	controller *Controller
	size       int64
}

// NewDownload returns an empty download, which the caller must release. ok is false if the process has no hard limit.
func (c *Controller) NewDownload() (_ *Download, ok bool) {
	if c.hard == nil {
		return nil, false
	}
	return &Download{controller: c}, true
}

// Grow counts n more bytes. It fails with an *rpcerr.Error if they would endanger the process.
func (d *Download) Grow(n int64) error {
	c := d.controller
	c.hard.AwaitCollection(d.size + n)
	if err := c.checkArrival(n); err != nil {
		return err
	}
	d.size += n
	c.results.inTransit.Add(n)
	return nil
}

// Release frees the download's bytes. It is idempotent.
func (d *Download) Release() {
	d.controller.results.inTransit.Add(-d.size)
	d.size = 0
}
