package admission

import (
	"container/list"
	"sync"
	"time"
)

// A result cannot be rejected: its function has run. So clients that read slowly are throttled before
// their calls start. A call whose result is expected to be large reserves that size, and waits while
// its client or the node has used up the budget for results. Other calls never wait.
const (
	nodeResultDivisor   = 2 // the node's budget is 1/2 of MaxInFlightBytes
	clientResultDivisor = 8 // a client's budget is 1/8
	spareDivisor        = 8 // the last 1/8 of the node's budget is for accounts that have reserved less than is free
)

// resultBudget tracks the large results that clients have not read or that are being computed.
type resultBudget struct {
	mu      sync.Mutex // also guards all accounts and Reservations
	sizes   resultSizes
	bytes   int64
	waiting list.List // of the accounts that have waiting calls, which take turns
}

// A Reservation is a call's share of the budget for results. A nil *Reservation is valid and empty.
type Reservation struct {
	account *account
	state   reservationState
	round   uint64    // of the account, once it is granted
	since   time.Time // when it was granted or started
	basis   estimate  // the forecast when it was granted, unless that was a guess

	// Only if the call had to wait.
	granted chan struct{}
	queued  *list.Element // in account.waiting
}

type reservationState uint8

const (
	released reservationState = iota
	waiting
	granted
	started
)

// TryReserveResult is like ReserveResult, but reports false instead of queueing the call.
func (c *Controller) TryReserveResult(quota *Quota, function string) (*Reservation, bool) {
	return c.reserve(quota, keyOf(function), false)
}

// ReserveResult asks for the budget of a client's call of function. Unless ready is true, the call must wait for
// [Reservation.Granted]. The reservation is nil if the call needs none. The caller must release it.
func (c *Controller) ReserveResult(quota *Quota, function string) (r *Reservation, ready bool) {
	return c.reserve(quota, keyOf(function), true)
}

func (c *Controller) reserve(quota *Quota, key functionKey, queue bool) (r *Reservation, ready bool) {
	if c.expectsSmall(quota, key) {
		return nil, true
	}
	c.results.mu.Lock()
	defer c.results.mu.Unlock()
	a := c.accountOf(quota, key)
	defer a.settle()
	ready = a.waiting.Len() == 0 && a.hasBudget()
	if a.forecast.size == 0 || !ready && !queue {
		return nil, a.forecast.size == 0
	}
	r = &Reservation{account: a}
	if ready {
		a.grant(r)
		return r, true
	}
	r.state = waiting
	r.granted = make(chan struct{})
	r.queued = a.waiting.PushBack(r)
	return r, false
}

// ClientResultSize returns the size of a client's own results of function, or 0 if they are small. known is false if
// the client has had none, or no client has had large ones.
func (c *Controller) ClientResultSize(quota *Quota, function string) (size int64, known bool) {
	key := keyOf(function)
	if quota.accountsLike(key).Load() == 0 {
		return 0, false
	}
	c.results.mu.Lock()
	defer c.results.mu.Unlock()
	if a := quota.accounts[key]; a != nil && a.forecast.source == ownResults {
		return a.forecast.size, true
	}
	return 0, false
}

// expectsSmall is the fast path for small results, which takes no lock. quota may be nil.
func (c *Controller) expectsSmall(quota *Quota, key functionKey) bool {
	return c.results.sizes.isSmall(key) && (quota == nil || quota.accountsLike(key).Load() == 0)
}

// Granted returns a channel that is closed when a call that had to wait may start.
func (r *Reservation) Granted() <-chan struct{} { return r.granted }

// TryStart confirms a reservation after the call has waited for a concurrency limit. It reports false if the
// reservation has expired meanwhile, or the client's results have turned out too large.
func (r *Reservation) TryStart() bool {
	if r == nil {
		return false
	}
	a := r.account
	a.controller.results.mu.Lock()
	defer a.controller.results.mu.Unlock()
	in := a.roundOf(r)
	if in == nil && r.state == granted {
		a.controller.accountOf(a.quota, a.key).restore(r.basis) // a may have been forgotten
	}
	if in == nil || r.state == started {
		return in != nil
	}
	a.borrow()
	defer a.settle()
	if !a.clientHasBudget(a.current.started + a.next.started) {
		return false
	}
	r.state = started
	r.since = time.Now()
	in.started++
	if in == &a.current {
		a.since = r.since
	}
	return true
}

// Release ends the reservation, or the wait for it. It is idempotent.
func (r *Reservation) Release() {
	if r == nil {
		return
	}
	a := r.account
	a.controller.results.mu.Lock()
	defer a.controller.results.mu.Unlock()
	a.release(r)
	a.settle()
	a.controller.grantWaiting()
}

// A Result describes the result of a call.
type Result struct {
	Function    string
	Size        int64
	Elapsed     time.Duration // may include waits on this node
	Reservation *Reservation  // of the call, not yet released; may be nil
}

// LearnResult updates the expectations for later calls. quota is that of the call's client, or nil.
func (c *Controller) LearnResult(quota *Quota, result Result) {
	key := keyOf(result.Function)
	large := c.IsLargeResult(result.Size)
	if !large && c.expectsSmall(quota, key) {
		return
	}
	c.results.mu.Lock()
	defer c.results.mu.Unlock()
	if r := result.Reservation; r != nil {
		// Waits that the budget caused must not count, or they would grow with each round.
		result.Elapsed = min(result.Elapsed, time.Since(r.since), time.Since(r.account.relieved))
	}
	e := estimate{size: result.Size, elapsed: result.Elapsed}
	shared, _ := c.results.sizes.get(key)
	switch {
	case large:
		shared.size = fade(shared.size)
		shared.elapsed = fade(shared.elapsed)
		shared = shared.max(e)
	case shared.isQuick(e.elapsed):
		shared = shared.afterQuick()
	default:
		shared.size = fade(shared.size)
	}
	c.results.sizes.set(key, c.ifLarge(shared))
	if quota != nil {
		a := c.accountOf(quota, key)
		a.forecast.observe(e, large)
		if a.calls() == 0 {
			a.endRound(false)
		}
		a.settle()
	}
	c.grantWaiting()
}

// RecordResult announces a large result that has yet to be encoded. Calls of clients that have had no result expect it.
func (c *Controller) RecordResult(function string, size int64) {
	key := keyOf(function)
	c.results.mu.Lock()
	defer c.results.mu.Unlock()
	e, _ := c.results.sizes.get(key)
	e.size = max(e.size, size)
	c.results.sizes.set(key, c.ifLarge(e))
}

// ifLarge returns e, or the estimate for small results.
func (c *Controller) ifLarge(e estimate) estimate {
	if !c.IsLargeResult(e.size) {
		return estimate{}
	}
	return e
}

// AddUnread adjusts the bytes of results that wait for a client to read them.
func (c *Controller) AddUnread(quota *Quota, size int64) {
	c.results.mu.Lock()
	defer c.results.mu.Unlock()
	quota.unread.Add(size)
	c.addResults(quota, size)
	if size < 0 {
		c.grantWaiting()
	}
}

// addResults charges a client's results. The caller holds the lock.
func (c *Controller) addResults(quota *Quota, size int64) {
	quota.results += size
	c.results.bytes += cappedChange(quota.results, size, c.maxResultShare())
}

// maxResultShare returns the most that one client counts against the node's budget, so that it never delays another.
func (c *Controller) maxResultShare() int64 { return c.resultLimit(2 * nodeResultDivisor) }

// resultLimit returns a fraction of MaxInFlightBytes that is enough to start one call.
func (c *Controller) resultLimit(divisor int64) int64 {
	return max(c.node.Config.MaxInFlightBytes/divisor, 1)
}

// grantWaiting starts the waiting calls that have budget. The caller holds the lock.
func (c *Controller) grantWaiting() {
	turns := &c.results.waiting
	for blocked := 0; blocked < turns.Len(); blocked++ {
		a, _ := turns.Front().Value.(*account)
		turns.MoveToBack(a.queued)
		if a.grantNext() {
			blocked = -1
		}
	}
}
