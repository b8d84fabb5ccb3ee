package admission

import (
	"container/list"
	"sync"
	"time"
)

// A result cannot be rejected: its function has run. So clients that read slowly are throttled before
// their calls start. A call of a function whose latest result was large reserves that size, and waits
// while its client or the node has used up the budget for results. Other calls never wait.
//
// The expected size is only a guess, possibly from another client's call, so it must not hold back
// calls for long. The first result corrects it for the waiting calls, and so does a call that has no
// result after reservationTTL. Beyond that, only results that really are unread delay a call.
const (
	nodeResultDivisor   = 2 // the node's budget is 1/2 of MaxInFlightBytes
	clientResultDivisor = 8 // a client's budget is 1/8

	reservationTTL = time.Second
)

// Before a function's first result, a burst of calls could exceed any limit. So these calls reserve
// firstResultSize of the node's budget. That is seldom right, so they wait for at most firstResultWait.
const (
	firstResultSize = 4 << 20
	firstResultWait = 100 * time.Millisecond
	minFirstCalls   = 4 // that start at once, however small the budget
)

// Bounds of [Controller.LargeResult].
const (
	minLargeResult = 4 << 10
	maxLargeResult = 64 << 10
)

// resultBudget tracks the large results that clients have not read or that are being computed.
type resultBudget struct {
	sizes resultSizes

	mu      sync.Mutex // also guards Quota.results and all Reservations
	bytes   int64
	waiting list.List // FIFO of *Reservation
}

// A Reservation is a call's share of the budget for results. A nil *Reservation is valid and empty.
type Reservation struct {
	controller *Controller
	quota      *Quota
	function   string
	size       int64         // expected while the call waits, reserved afterwards
	first      bool          // the function has had no result yet
	granted    chan struct{} // closed when the call may start
	queued     *list.Element // in resultBudget.waiting; nil unless the call waits
	timer      *time.Timer   // ends the wait for a first result, and then the reservation; may be nil
}

// LargeResult returns the size from which a result counts against the memory limit. Smaller results
// are limited by their number: a full link of them fits the client's budget.
func (c *Controller) LargeResult() int64 {
	cfg := &c.node.Config
	size := cfg.MaxInFlightBytes / clientResultDivisor / int64(max(cfg.MaxInFlightPerLink, 1))
	return min(max(size, minLargeResult), maxLargeResult)
}

// IsLargeResult reports whether size is at least LargeResult. It is cheap for small sizes.
func (c *Controller) IsLargeResult(size int64) bool {
	return size >= minLargeResult && size >= c.LargeResult()
}

// ExpectsLargeResult reports whether the latest result of function was large.
func (c *Controller) ExpectsLargeResult(function string) bool {
	size, _ := c.results.sizes.get(function)
	return size > 0
}

// RecordResult records the size of a function's latest result.
func (c *Controller) RecordResult(function string, size int64) {
	if !c.IsLargeResult(size) {
		size = 0
	}
	c.results.sizes.set(function, size)
}

// TryReserveResult is like ReserveResult, but reports false instead of queueing the call.
func (c *Controller) TryReserveResult(quota *Quota, function string) (*Reservation, bool) {
	r := c.newReservation(quota, function)
	if r == nil {
		return nil, true
	}
	c.results.mu.Lock()
	defer c.results.mu.Unlock()
	if !r.tryGrant() {
		return nil, false
	}
	return r, true
}

// ReserveResult asks for the budget of a client's call of function, which may start when [Reservation.Granted] is
// closed. It returns nil if the call needs none. The caller must end the reservation with Finish or Release.
func (c *Controller) ReserveResult(quota *Quota, function string) *Reservation {
	r := c.newReservation(quota, function)
	if r == nil {
		return nil
	}
	c.results.mu.Lock()
	defer c.results.mu.Unlock()
	if r.tryGrant() {
		return r
	}
	r.queued = c.results.waiting.PushBack(r)
	if r.first {
		r.timer = time.AfterFunc(firstResultWait, r.endFirstWait)
	}
	return r
}

// Granted returns a channel that is closed when the call may start.
func (r *Reservation) Granted() <-chan struct{} { return r.granted }

// AddUnread adjusts the bytes of results that wait for a client to read them.
func (c *Controller) AddUnread(quota *Quota, size int64) {
	c.results.mu.Lock()
	defer c.results.mu.Unlock()
	c.addResults(quota, size)
	if size < 0 {
		c.grantWaiting()
	}
}

// addResults charges a client's results, of which the node counts at most half of its budget. One
// client thus never delays another. The caller holds the lock.
func (c *Controller) addResults(quota *Quota, size int64) {
	quota.results += size
	c.results.bytes += cappedChange(quota.results, size, c.resultLimit(2*nodeResultDivisor))
}

// Empty reports whether r reserves nothing, as after its expiry.
func (r *Reservation) Empty() bool {
	if r == nil {
		return true
	}
	r.controller.results.mu.Lock()
	defer r.controller.results.mu.Unlock()
	return r.size == 0
}

// Finish releases the reservation of a call whose result has the given size. Waiting calls of the same
// function then expect that size, unless their client has better evidence: calls or results of its own.
func (r *Reservation) Finish(size int64) {
	if r == nil {
		return
	}
	b := &r.controller.results
	b.mu.Lock()
	defer b.mu.Unlock()
	r.release()
	b.sizes.markCalled(r.function)
	for e := b.waiting.Front(); e != nil; e = e.Next() {
		if w, _ := e.Value.(*Reservation); w.function == r.function && (w.first || w.quota == r.quota || w.quota.results == 0) {
			w.size, w.first = size, w.first && !r.controller.IsLargeResult(size)
		}
	}
	r.controller.grantWaiting()
}

// Release is like Finish for a call that has no result yet, or that gives up waiting.
func (r *Reservation) Release() {
	if r == nil {
		return
	}
	r.controller.results.mu.Lock()
	defer r.controller.results.mu.Unlock()
	r.release()
	r.controller.grantWaiting()
}

// newReservation returns nil if the function's latest result was small.
func (c *Controller) newReservation(quota *Quota, function string) *Reservation {
	size, called := c.results.sizes.get(function)
	if !called {
		size = min(firstResultSize, c.resultLimit(nodeResultDivisor*minFirstCalls))
	}
	if size == 0 {
		return nil
	}
	return &Reservation{controller: c, quota: quota, function: function, size: size, first: !called, granted: make(chan struct{})}
}

// endFirstWait starts a call that is still waiting for its function's first result, unless that is
// being encoded and known to be large.
func (r *Reservation) endFirstWait() {
	b := &r.controller.results
	b.mu.Lock()
	defer b.mu.Unlock()
	if !r.first || r.queued == nil {
		return
	}
	r.first = false
	r.size, _ = b.sizes.get(r.function)
	if r.size == 0 {
		r.grant()
	}
}

// tryGrant reserves the expected size unless a budget is used up. The size need not fit, so that a
// large result neither waits forever nor is overtaken by smaller ones. The caller holds the lock.
func (r *Reservation) tryGrant() bool {
	c, limit := r.controller, r.quota.maxResults
	if r.first {
		limit = c.resultLimit(nodeResultDivisor)
	}
	if !c.hasResultBudget() || r.quota.results >= limit {
		return false
	}
	r.grant()
	return true
}

// grant lets the call start. The caller holds the lock.
func (r *Reservation) grant() {
	r.dequeue()
	r.controller.addResults(r.quota, r.size)
	r.timer = time.AfterFunc(reservationTTL, func() { r.Finish(0) })
	close(r.granted)
}

// release ends the call's wait, or undoes grant. It is idempotent. The caller holds the lock.
func (r *Reservation) release() {
	if r.queued == nil {
		r.controller.addResults(r.quota, -r.size)
	}
	r.dequeue()
	r.size = 0
}

// dequeue removes the call from the queue, if it waits, and stops its timer. The caller holds the lock.
func (r *Reservation) dequeue() {
	if r.timer != nil {
		r.timer.Stop()
	}
	if r.queued != nil {
		r.controller.results.waiting.Remove(r.queued)
		r.queued = nil
	}
}

// hasResultBudget reports whether the node has budget left. The caller holds the lock.
func (c *Controller) hasResultBudget() bool {
	return c.results.bytes < c.resultLimit(nodeResultDivisor)
}

// resultLimit returns a fraction of MaxInFlightBytes that is enough to start one call.
func (c *Controller) resultLimit(divisor int64) int64 {
	return max(c.node.Config.MaxInFlightBytes/divisor, 1)
}

// grantWaiting starts the waiting calls that have budget. The caller holds the lock.
func (c *Controller) grantWaiting() {
	for e := c.results.waiting.Front(); e != nil && c.hasResultBudget(); {
		r, _ := e.Value.(*Reservation)
		e = e.Next()
		r.tryGrant()
	}
}
