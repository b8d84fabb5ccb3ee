package admission

import (
	"container/list"
	"time"
)

// An account holds the reservations of one client for one function. Each counts with the current size of the
// forecast. An account is guarded by resultBudget.mu, and every change must be followed by settle.
//
// Calls join the current round until one of them has ended, and the next round afterwards. A round ends with its
// last call, or when it times out; its remaining calls then no longer count.
type account struct {
	controller *Controller
	quota      *Quota
	key        functionKey
	forecast   forecast
	charged    int64 // to the quota

	waiting list.List     // FIFO of *Reservation
	queued  *list.Element // in resultBudget.waiting; nil unless a call waits

	round         uint64 // the number of the current round
	current, next round
	closed        bool        // a call of the current round has ended
	since         time.Time   // when the current round began, or its latest call started
	relieved      time.Time   // when a timeout last ended a round while calls were waiting
	timer         *time.Timer // for the timeout; may be nil
}

// A round counts its calls that have not ended.
type round struct {
	granted int64
	started int64 // those among them that have passed a concurrency limit; see Reservation.TryStart
}

// maxIdleAccounts is the number of accounts beyond which a client's idle ones are forgotten.
const maxIdleAccounts = 64

// accountOf returns the account of a client for a function, which it opens if necessary.
func (c *Controller) accountOf(quota *Quota, key functionKey) *account {
	a := quota.accounts[key]
	if a == nil {
		a = &account{controller: c, quota: quota, key: key, since: time.Now()}
		a.forecast.size = min(guessedSize, c.resultLimit(nodeResultDivisor*minFirstCalls))
		if quota.accounts == nil {
			quota.accounts = make(map[functionKey]*account)
		}
		quota.accounts[key] = a
		quota.accountsLike(key).Add(1)
	}
	a.borrow()
	return a
}

func (a *account) calls() int64 { return a.current.granted + a.next.granted }

// roundOf returns the round in which r counts, or nil.
func (a *account) roundOf(r *Reservation) *round {
	switch {
	case r.state < granted || r.round < a.round:
		return nil
	case r.round == a.round:
		return &a.current
	}
	return &a.next
}

// borrow adopts the node's estimate if the client has no results of its own. During a round, it only replaces a guess.
func (a *account) borrow() {
	f := &a.forecast
	if f.source == ownResults {
		return
	}
	e, called := a.controller.results.sizes.get(a.key)
	if called && a.calls() == 0 || f.source == guess && e.size > 0 {
		f.estimate = e
		f.source = otherClients
		a.since = time.Now()
	}
}

// limit returns the client's budget.
func (a *account) limit() int64 {
	if a.forecast.source == guess {
		return a.controller.resultLimit(nodeResultDivisor)
	}
	return a.quota.maxResults
}

// clientHasBudget reports whether a call may start beside n others. Its own result need not fit, so that a large one
// does not wait forever.
func (a *account) clientHasBudget(n int64) bool {
	return a.forecast.size == 0 || a.quota.unread.Load()+n*a.forecast.size < a.limit()
}

// hasBudget reports whether another call may have a reservation. Reservations can last for minutes, so an account
// leaves room for the client's other functions, and for other clients.
func (a *account) hasBudget() bool {
	c := a.controller
	reserved := a.calls() * a.forecast.size
	others := a.quota.results - a.charged
	switch {
	case a.forecast.size == 0, a.quota.forGraphs && a.calls() == 0:
		return true
	case !a.clientHasBudget(a.calls()), others+2*reserved >= 2*a.limit():
		return false
	}
	used := c.results.bytes + cappedChange(others+reserved, reserved-a.charged, c.maxResultShare())
	return used+min(reserved, c.resultLimit(nodeResultDivisor*spareDivisor)) < c.resultLimit(nodeResultDivisor)
}

// grant lets a call start.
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
	a.borrow()
	ok := a.hasBudget()
	if ok {
		r, _ := a.waiting.Remove(a.waiting.Front()).(*Reservation)
		a.grant(r)
		close(r.granted)
	}
	if ok || a.forecast != before {
		a.settle()
	}
	return ok
}

// release ends a call's wait, or undoes grant. It is idempotent.
func (a *account) release(r *Reservation) {
	if r.state == waiting {
		a.waiting.Remove(r.queued)
	}
	in := a.roundOf(r)
	if in != nil {
		in.granted--
		if r.state == started {
			in.started--
		}
	}
	r.state = released
	if in == &a.current {
		a.closed = true
		if in.granted == 0 {
			a.endRound(false)
		}
	}
}

// endRound begins the next round. Calls that failed quickly, as rejected ones do, say nothing about results.
func (a *account) endRound(timedOut bool) {
	if timedOut || a.forecast.hasResult || time.Since(a.since) >= minRoundTimeout {
		a.forecast.endRound(timedOut)
		a.forecast.estimate = a.controller.ifLarge(a.forecast.estimate)
	}
	a.round++
	a.current = a.next
	a.next = round{}
	a.closed = false
	a.since = time.Now()
}

// timed reports whether the current round can time out. A guess does so even if it lets no call start.
func (a *account) timed() bool {
	return a.current.granted > 0 || a.forecast.source == guess && a.waiting.Len() > 0
}

// timeOut ends the current round if it is overdue.
func (a *account) timeOut() {
	c := a.controller
	c.results.mu.Lock()
	defer c.results.mu.Unlock()
	a.borrow()
	if a.timed() && time.Since(a.since) >= a.forecast.timeout() {
		if a.forecast.source != ownResults && !a.forecast.hasResult { // other clients would wait in vain too
			e, _ := c.results.sizes.get(a.key)
			e.size /= timeoutDecay
			c.results.sizes.set(a.key, c.ifLarge(e))
		}
		if a.waiting.Len() > 0 {
			a.relieved = time.Now()
		}
		a.endRound(true)
	}
	a.settle()
	c.grantWaiting()
}

// restore takes back the verdict of a timeout, because a call of its round had not even started.
func (a *account) restore(e estimate) {
	if e.size > a.forecast.size {
		a.forecast.estimate = e
		a.forecast.source = ownResults
	}
	a.settle()
}

// settle updates what follows from the account's state: its charge, its turn, its timer and whether it is kept.
func (a *account) settle() {
	b := &a.controller.results
	charge := a.calls() * a.forecast.size
	a.controller.addResults(a.quota, charge-a.charged)
	a.charged = charge

	switch {
	case a.waiting.Len() > 0 && a.queued == nil:
		a.queued = b.waiting.PushBack(a)
	case a.waiting.Len() == 0 && a.queued != nil:
		b.waiting.Remove(a.queued)
		a.queued = nil
	}

	switch left := a.forecast.timeout() - time.Since(a.since); {
	case a.timed() && a.timer == nil:
		a.timer = time.AfterFunc(left, a.timeOut)
	case a.timed():
		a.timer.Reset(left)
	case a.timer != nil:
		a.timer.Stop()
	}

	if a.calls() == 0 && a.queued == nil && !a.worthKeeping() && a.quota.accounts[a.key] == a {
		delete(a.quota.accounts, a.key)
		a.quota.accountsLike(a.key).Add(-1)
	}
}

// worthKeeping reports whether an idle account knows something that the node's estimate does not.
func (a *account) worthKeeping() bool {
	if a.forecast.source != ownResults || len(a.quota.accounts) > maxIdleAccounts {
		return false
	}
	return a.forecast.size > 0 || !a.controller.results.sizes.isSmall(a.key)
}
