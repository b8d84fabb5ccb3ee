package admission

import (
	"container/list"
	"sync"
	"sync/atomic"
	"time"
)

// A result cannot be rejected: its function has run. So clients that read slowly are throttled before their calls
// start. A call whose result is expected to be large reserves that size, and waits while its client or the node has
// used up the budget for results. A function's results are assumed to be large until its first result; see guessedSize.
// Calls with small results never wait for this budget.
const (
	nodeResultDivisor   = 2 // the node's budget is 1/2 of MaxInFlightBytes
	clientResultDivisor = 8 // a client's budget is 1/8
	headroomDivisor     = 8 // up to 1/8 of the node's budget is kept free for lighter accounts; see account.hasBudget
)

// resultBudget tracks the large results that are being computed, or that clients have not read.
//
// A call goes through [Controller.ReserveResult], [Reservation.TryStart] if it has a concurrency limit,
// [Controller.LearnResult] and [Reservation.Release]. Its response then counts through [Controller.AddUnread]. The
// decisions are made by an account, which holds the reservations of one client for one function.
type resultBudget struct {
	mu      sync.Mutex  // also guards all accounts and Reservations
	sizes   resultSizes // the node's estimates, from the results of all clients
	bytes   int64       // reserved and unread bytes, with each client capped at maxResultShare
	waiting list.List   // the *accounts that have waiting calls, in round-robin order
}

// A Payer says whose budget a result uses. The calls of a function queue behind each other only if they have equal payers.
type Payer struct {
	Quota  *Quota
	Caller CallerKey // tells apart the senders that share Quota; may be 0
	Depth  int       // the nesting depth of the request, if Quota is the result of [Controller.GraphQuota]

	InGraph bool // the call is a command of a call graph
}

func (p Payer) accountFor(function functionKey) accountKey {
	return accountKey{function, p.Caller, p.Depth}
}

// A Reservation is a call's share of the budget for results. A nil *Reservation is valid and empty.
type Reservation struct {
	account *account
	state   reservationState
	round   uint64    // the number of the account's round in which the reservation was granted
	since   time.Time // when the reservation was granted, or the call started
	basis   estimate  // the forecast at the time of the grant; zero if the forecast was a guess

	hadTurn atomic.Bool // the call has waited in AwaitRoom

	// These fields are set only if the call had to wait.
	granted chan struct{}
	queued  *list.Element // the reservation's element in account.waiting
}

// A reservationState is a stage in the life of a Reservation. The states from granted on hold budget.
type reservationState uint8

const (
	released reservationState = iota
	waiting                   // the call is queued for budget
	granted                   // the call has budget, but may still wait for a concurrency limit
	started                   // TryStart has confirmed the reservation
)

// TryReserveResult is like ReserveResult, but reports false instead of queueing the call.
func (c *Controller) TryReserveResult(payer Payer, function string) (*Reservation, bool) {
	return c.reserve(payer, keyOf(function), false)
}

// ReserveResult asks for the budget of a client's call of function. Unless ready is true, the call must wait for
// [Reservation.Granted]. The reservation is nil if the call needs none. The caller must release it. The payer
// must have a quota.
func (c *Controller) ReserveResult(payer Payer, function string) (r *Reservation, ready bool) {
	return c.reserve(payer, keyOf(function), true)
}

// reserve implements ReserveResult if queue is set, and otherwise TryReserveResult. A call never overtakes the waiting
// calls of its account, unless it needs no reservation.
func (c *Controller) reserve(payer Payer, key functionKey, queue bool) (r *Reservation, ready bool) {
	if c.expectsSmall(payer.Quota, key) {
		return nil, true
	}
	c.results.mu.Lock()
	defer c.results.mu.Unlock()
	a := c.accountOf(payer.Quota, payer.accountFor(key))
	defer a.reconcile()
	a.inGraph = a.inGraph || payer.InGraph
	if a.forecast.size == 0 {
		return nil, true
	}
	ready = a.waiting.Len() == 0 && a.hasBudget()
	if !ready && !queue {
		return nil, false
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

// ClientResultSize returns the size of a client's own results of function, or 0 if they are small. The size is a
// prediction for one result, in bytes. known is false if the client has had none, or no client has had large ones.
func (c *Controller) ClientResultSize(quota *Quota, function string) (size int64, known bool) {
	key := keyOf(function)
	if quota.accountsInBucket(key).Load() == 0 {
		return 0, false
	}
	c.results.mu.Lock()
	defer c.results.mu.Unlock()
	if a := quota.accounts[accountKey{function: key}]; a != nil && a.forecast.source == ownResults {
		return a.forecast.size, true
	}
	return 0, false
}

// expectsSmall reports whether a call certainly needs no reservation: the function's results are small, and the client
// has no account that could predict otherwise. This fast path takes no lock. quota may be nil.
func (c *Controller) expectsSmall(quota *Quota, key functionKey) bool {
	return c.results.sizes.isSmall(key) && (quota == nil || quota.accountsInBucket(key).Load() == 0)
}

// Granted returns a channel that is closed when a call that had to wait may start. The channel is nil if the
// reservation was ready at once.
func (r *Reservation) Granted() <-chan struct{} { return r.granted }

// TryStart confirms a reservation after the call has waited for a concurrency limit. It reports false if r is nil, if r
// has expired meanwhile, or if the client's results have turned out too large. The call must then reserve again.
func (r *Reservation) TryStart() bool {
	if r == nil {
		return false
	}
	a := r.account
	a.controller.results.mu.Lock()
	defer a.controller.results.mu.Unlock()
	callRound := a.roundOf(r)
	if callRound == nil {
		if r.state == granted {
			// The round timed out before this call could start, so the forecast was lowered by mistake. Look the
			// account up again, because it may have been forgotten since.
			a.controller.accountOf(a.quota, a.key).restore(r.basis)
		}
		return false
	}
	if r.state == started {
		return true
	}
	a.adoptNodeEstimate()
	defer a.reconcile()
	if !a.clientHasBudget(a.current.started + a.next.started) {
		return false
	}
	r.state = started
	r.since = time.Now()
	callRound.started++
	if callRound == &a.current {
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
	a.reconcile()
	a.controller.grantWaiting()
}

// A Result describes the result of a call.
type Result struct {
	Function    string
	Size        int64
	Elapsed     time.Duration // may include waits on this node
	Reservation *Reservation  // the call's reservation, not yet released; may be nil
}

// LearnResult updates the node's estimate for a function, and the client's forecast, with a call's result. The
// payer's quota may be nil.
func (c *Controller) LearnResult(payer Payer, result Result) {
	key := keyOf(result.Function)
	large := c.IsLargeResult(result.Size)
	if !large && c.expectsSmall(payer.Quota, key) {
		return
	}
	if large { // The result has yet to be charged, so the gauge would take it for garbage while it queues for the lock.
		c.AddUncharged(result.Size)
		defer c.AddUncharged(-result.Size)
	}
	c.results.mu.Lock()
	defer c.results.mu.Unlock()
	if r := result.Reservation; r != nil {
		// Waits that the budget caused must not count, or they would grow with each round.
		result.Elapsed = min(result.Elapsed, time.Since(r.since), time.Since(r.account.unblockedAt))
	}
	e := estimate{size: result.Size, elapsed: result.Elapsed}
	// The node's estimate is a decaying maximum: results lower it a little, and a larger result replaces it.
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
	if payer.Quota != nil {
		a := c.accountOf(payer.Quota, payer.accountFor(key))
		a.forecast.observe(e, large)
		if a.calls() == 0 { // no release will end this round
			a.endRound(false)
		}
		a.reconcile()
	}
	c.grantWaiting()
}

// RaiseResultEstimate raises the node's estimate for a function to the size of a large result that has yet to be encoded. The
// estimate applies to the clients that have no results of their own.
func (c *Controller) RaiseResultEstimate(function string, size int64) {
	key := keyOf(function)
	// The result does not count as load yet. If its call queued for the lock, all other calls could build theirs unseen.
	if e, _ := c.results.sizes.get(key); e.size >= size {
		return
	}
	c.results.mu.Lock()
	defer c.results.mu.Unlock()
	e, _ := c.results.sizes.get(key)
	e.size = max(e.size, size)
	c.results.sizes.set(key, c.ifLarge(e))
}

// ifLarge returns e if its size is large. Otherwise it returns the zero estimate, which stands for small results.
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
	if c.hard != nil {
		c.hard.unread.Add(size)
	}
	c.addResults(quota, size)
	if size <= 0 {
		c.grantWaiting()
	}
}

// addResults adds size to the reserved and unread bytes of a client and of the node. The caller holds results.mu.
func (c *Controller) addResults(quota *Quota, size int64) {
	quota.results += size
	c.results.bytes += cappedChange(quota.results, size, c.maxResultShare())
}

// maxResultShare returns the most that one client counts against the node's budget. The cap is half of that budget, so
// that a single client cannot use it up.
func (c *Controller) maxResultShare() int64 { return c.resultLimit(2 * nodeResultDivisor) }

// resultLimit returns MaxInFlightBytes/divisor, but at least 1, which is enough to start one call.
func (c *Controller) resultLimit(divisor int64) int64 {
	return max(c.node.Config.MaxInFlightBytes/divisor, 1)
}

// grantWaiting starts the waiting calls that have budget. The accounts take turns, one call each, until all of them are
// blocked. The caller holds results.mu.
func (c *Controller) grantWaiting() {
	accounts := &c.results.waiting
	blockedInARow := 0
	for blockedInARow < accounts.Len() {
		a, _ := accounts.Front().Value.(*account)
		accounts.MoveToBack(a.queued)
		if ok := a.grantNext(); ok {
			blockedInARow = 0
		} else {
			blockedInARow++
		}
	}
}
