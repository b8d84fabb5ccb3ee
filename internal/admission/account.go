package admission

import (
	"container/list"
	"time"
)

// An account holds the reservations of one client for one function, and decides when another call may have one. A
// reservation has no size of its own: each counts as the size that the account's forecast currently predicts.
//
// The account groups concurrent calls into rounds, and revises the forecast when a round ends. Calls join the current
// round until one of its calls has ended, and join the next round afterwards. For example, A and B start, A ends, and C
// starts. Then A and B form one round, which ends with B, and C belongs to the next. A round can also time out, and its
// remaining calls then no longer count against the budget.
//
// An account is guarded by resultBudget.mu, and every change must be followed by reconcile.
type account struct {
	controller *Controller
	quota      *Quota
	key        accountKey
	forecast   forecast
	charged    int64 // the bytes that this account has added to quota.results
	inGraph    bool  // some call has been a command of a call graph

	waiting list.List     // the *Reservations that wait for budget, oldest first
	queued  *list.Element // the account's element in resultBudget.waiting; nil unless a call waits

	round         uint64 // the number of the current round
	current, next round
	closed        bool // a call of the current round has ended, so new calls join the next round

	// since is when the current round began, or its latest call started. The round's timeout runs from then.
	since time.Time
	// unblockedAt is when a timeout last ended a round while calls were waiting.
	unblockedAt time.Time
	// timer calls onTimeout. It is nil until first needed.
	timer *time.Timer
}

// An accountKey identifies an account within its quota; see [Payer].
type accountKey struct {
	function functionKey
	caller   CallerKey
	depth    int
}

func (k accountKey) withoutCaller() accountKey {
	return accountKey{function: k.function, depth: k.depth}
}

// A round counts those calls of one group that have not ended; see account.
type round struct {
	granted int64 // calls that hold a reservation
	started int64 // granted calls that have also passed a concurrency limit; see Reservation.TryStart
}

// maxIdleAccounts is the number of accounts beyond which a client's idle ones are forgotten.
const maxIdleAccounts = 64

// accountOf returns the account of a client for a function, which it opens if necessary.
func (c *Controller) accountOf(quota *Quota, key accountKey) *account {
	a := quota.accounts[key]
	if a == nil {
		a = &account{controller: c, quota: quota, key: key, since: time.Now()}
		a.forecast.size = min(guessedSize, c.resultLimit(nodeResultDivisor*minFirstCalls))
		// A client's first batch starts from what its other requests have shown.
		if other := quota.accounts[key.withoutCaller()]; other != nil && quota.graphs == nil && other.forecast.source == ownResults {
			a.forecast.estimate = other.forecast.estimate
			a.forecast.source = ownResults
		}
		if quota.accounts == nil {
			quota.accounts = make(map[accountKey]*account)
		}
		quota.accounts[key] = a
		quota.accountsInBucket(key.function).Add(1)
	}
	a.adoptNodeEstimate()
	return a
}

// calls returns the number of reservations that count against the budget.
func (a *account) calls() int64 { return a.current.granted + a.next.granted }

// roundOf returns the round in which r counts. It returns nil if r is waiting or released, or its round has timed out.
func (a *account) roundOf(r *Reservation) *round {
	switch {
	case r.state < granted || r.round < a.round:
		return nil
	case r.round == a.round:
		return &a.current
	}
	return &a.next
}

// adoptNodeEstimate bases the forecast on the results of other clients, unless this client has results of its own. An
// idle account always adopts the node's estimate. While calls are running, only a guess is replaced, and only by an
// estimate of large results.
func (a *account) adoptNodeEstimate() {
	f := &a.forecast
	if f.source == ownResults {
		return
	}
	e, called := a.controller.results.sizes.get(a.key.function)
	knownAndIdle := called && a.calls() == 0
	improvesGuess := f.source == guess && e.size > 0
	if knownAndIdle || improvesGuess {
		f.estimate = e
		f.source = otherClients
		a.since = time.Now()
	}
}

// limit returns the client's budget for results. A guess is seldom right, so while the forecast is a guess, limit
// returns the node's budget instead.
func (a *account) limit() int64 {
	if a.forecast.source == guess {
		return a.controller.resultLimit(nodeResultDivisor)
	}
	return a.quota.maxResults
}

// clientHasBudget reports whether the client's unread results and n running calls leave budget for another call. The
// new call's own result need not fit, or a result larger than the budget would wait forever.
//
// Graphs may use what [Quota.holdBack] withholds, because a command that waits keeps its inputs in memory.
func (a *account) clientHasBudget(n int64) bool {
	used := a.quota.unread.Load() + n*a.forecast.size
	held := max(a.limit()-a.quota.withheld.Load(), int64(minHeldRate*a.forecast.elapsed.Seconds()))
	return a.forecast.size == 0 || used < a.limit() && (used < held || a.inGraph)
}

// hasBudget reports whether another call may have a reservation. Reservations can last for minutes, so an account must
// leave capacity for the client's other functions, and for other clients.
func (a *account) hasBudget() bool {
	if a.forecast.size == 0 {
		return true
	}
	if a.quota.graphs != nil {
		return a.graphHasBudget()
	}
	if !a.clientHasBudget(a.calls()) || !a.leavesHalfOf(2*a.limit(), a.usedOfClient()) {
		return false
	}

	// Likewise, an account leaves as much of the node's budget free as it has reserved, up to a fixed fraction. The
	// node's total is corrected first, because the forecast may have changed since the account was last charged.
	c := a.controller
	reserved := a.calls() * a.forecast.size
	restOfClient := a.quota.results - a.charged
	nodeUsed := c.results.bytes + cappedChange(restOfClient+reserved, reserved-a.charged, c.maxResultShare())
	headroom := min(reserved, c.resultLimit(nodeResultDivisor*headroomDivisor))
	return nodeUsed+headroom < c.resultLimit(nodeResultDivisor)
}

// usedOfClient returns what counts against the budget that the account shares with the client's other functions. Batches
// and other requests count separately, or a function that is called in both ways could leave nothing for the others.
func (a *account) usedOfClient() int64 {
	if a.key.caller == 0 {
		return a.quota.results - a.quota.batchResults
	}
	return a.quota.batchResults + a.quota.unread.Load()
}

// leavesHalfOf reports whether the account has reserved less of a shared budget than remains free. used is what all
// accounts have charged to that budget, including this one.
func (a *account) leavesHalfOf(budget, used int64) bool {
	others := used - a.charged
	return others+2*a.calls()*a.forecast.size < budget
}

// grant lets the call of r start, and counts it in the round that is open to new calls.
func (a *account) grant(r *Reservation) {
	r.state = granted
	r.since = time.Now()
	r.round = a.round
	if a.closed {
		r.round++
	} else {
		a.since = r.since
	}
	a.roundOf(r).granted++
	if a.forecast.source != guess {
		r.basis = a.forecast.estimate
	}
}

// grantNext grants the reservation that has waited longest, and reports whether there was budget for it.
func (a *account) grantNext() bool {
	before := a.forecast
	a.adoptNodeEstimate()
	ok := a.hasBudget()
	if ok {
		r, _ := a.waiting.Remove(a.waiting.Front()).(*Reservation)
		a.grant(r)
		close(r.granted)
	}
	if ok || a.forecast != before {
		a.reconcile()
	}
	return ok
}

// release ends a call's wait, or undoes grant. The first call to leave the current round closes the round to new calls,
// and the last call ends it. release is idempotent.
func (a *account) release(r *Reservation) {
	if r.state == waiting {
		a.waiting.Remove(r.queued)
	}
	callRound := a.roundOf(r)
	if callRound != nil {
		callRound.granted--
		if r.state == started {
			callRound.started--
		}
	}
	r.state = released
	if callRound == &a.current {
		a.closed = true
		if callRound.granted == 0 {
			a.endRound(false)
		}
	}
}

// endRound revises the forecast and begins the next round. A short round with no result leaves the forecast unchanged:
// calls that fail quickly, as rejected calls do, are no evidence about the size of results.
func (a *account) endRound(timedOut bool) {
	if timedOut || a.forecast.hasResult || time.Since(a.since) >= minRoundTimeout {
		a.forecast.endRound(timedOut)
		// A size below the threshold for large results becomes 0, and calls then need no reservation.
		a.forecast.estimate = a.controller.ifLarge(a.forecast.estimate)
	}
	a.round++
	a.current = a.next
	a.next = round{}
	a.closed = false
	a.since = time.Now()
}

// canTimeOut reports whether the current round needs a timeout, which is the case while it has calls. A guess also
// times out if it has let no call start, so that it cannot block the waiting calls indefinitely.
func (a *account) canTimeOut() bool {
	blockedByGuess := a.forecast.source == guess && a.waiting.Len() > 0
	return a.current.granted > 0 || blockedByGuess
}

// onTimeout runs when the timer fires. If the current round is still overdue, onTimeout ends it, which frees its
// budget.
func (a *account) onTimeout() {
	c := a.controller
	c.results.mu.Lock()
	defer c.results.mu.Unlock()
	a.adoptNodeEstimate()
	if a.canTimeOut() && time.Since(a.since) >= a.forecast.timeout() {
		if a.forecast.source != ownResults && !a.forecast.hasResult {
			// The predicted results did not come. Lower the node's estimate, or other clients would wait in vain too.
			e, _ := c.results.sizes.get(a.key.function)
			e.size /= timeoutDecay
			c.results.sizes.set(a.key.function, c.ifLarge(e))
		}
		if a.waiting.Len() > 0 {
			a.unblockedAt = time.Now()
		}
		a.endRound(true)
	}
	a.reconcile()
	c.grantWaiting()
}

// restore raises the forecast back to e after a timeout has lowered it by mistake. The round was slow because a call
// was still waiting for a concurrency limit, which is no evidence that results have become smaller.
func (a *account) restore(e estimate) {
	if e.size > a.forecast.size {
		a.forecast.estimate = e
		a.forecast.source = ownResults
	}
	a.reconcile()
}

// reconcile brings everything that derives from the account's state up to date: the charge to the quota, the account's
// place among the waiting accounts, and the timer. It also forgets an account that is no longer needed.
func (a *account) reconcile() {
	charge := a.calls() * a.forecast.size
	a.controller.addResults(a.quota, charge-a.charged)
	if usage := a.quota.graphs; usage != nil {
		usage.add(a.key, charge-a.charged)
	} else if a.key.caller != 0 {
		a.quota.batchResults += charge - a.charged
	}
	a.charged = charge

	waitingAccounts := &a.controller.results.waiting
	switch {
	case a.waiting.Len() > 0 && a.queued == nil:
		a.queued = waitingAccounts.PushBack(a)
	case a.waiting.Len() == 0 && a.queued != nil:
		waitingAccounts.Remove(a.queued)
		a.queued = nil
	}

	timeLeft := a.forecast.timeout() - time.Since(a.since)
	switch {
	case a.canTimeOut() && a.timer == nil:
		a.timer = time.AfterFunc(timeLeft, a.onTimeout)
	case a.canTimeOut():
		a.timer.Reset(timeLeft)
	case a.timer != nil:
		a.timer.Stop()
	}

	switch {
	case !a.isIdle():
	case !a.worthKeeping():
		a.forget()
	case a.quota.hasTooManyAccounts():
		a.evict()
	}
}

func (a *account) isIdle() bool { return a.calls() == 0 && a.queued == nil }

func (q *Quota) hasTooManyAccounts() bool {
	if q.graphs != nil {
		return len(q.accounts) > maxIdleGraphAccounts
	}
	return len(q.accounts) > maxIdleAccounts
}

// evict forgets a random account of the same quota if that is idle, and otherwise the idle account a. Callers come and go,
// so always forgetting the latest account would leave only those of callers that have gone.
func (a *account) evict() {
	victim := a
	for _, other := range a.quota.accounts {
		if other.isIdle() {
			victim = other
		}
		break
	}
	victim.forget()
}

// forget removes an idle account from its quota.
func (a *account) forget() {
	if a.quota.accounts[a.key] == a { // an expired reservation may refer to an account that is already forgotten
		delete(a.quota.accounts, a.key)
		a.quota.accountsInBucket(a.key.function).Add(-1)
	}
}

// worthKeeping reports whether an idle account adds to the node's estimate: either this client's results are large, or
// they are small although the node does not expect that.
func (a *account) worthKeeping() bool {
	if a.forecast.source != ownResults {
		return false
	}
	return a.forecast.size > 0 || !a.controller.results.sizes.isSmall(a.key.function)
}
