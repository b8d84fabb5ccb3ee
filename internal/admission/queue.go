package admission

import (
	"container/list"
	"context"
	"iter"
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// QueueFactor is the default number of queued calls per slot. Most calls then start within four
// call durations.
const QueueFactor = 4

// overloadMemory is for how many service times a queue counts as overloaded after it has lost a call.
const overloadMemory = 8

// A Queue holds the calls that wait for a function's slots, and decides which one gets the next.
//
// Calls start in arrival order unless the queue is overloaded. In that order, one caller could keep all others out, and
// every slot would go to a call that is about to time out. So under overload, the caller that has used the slots least goes
// first, and a call that is running out of time becomes late: it starts only if no other can, and is the first to make room.
//
// A call never waits while a slot that it could use is free. The zero value is an empty queue. Its owner guards it with the
// lock of the slots.
type Queue struct {
	timely  list.List // of *waiter, in arrival order
	late    list.List // of *waiter, the one that became late last at the back
	callers callers   // of the timely calls
	service serviceTime

	slots      int       // as of the latest arrival
	arrivals   uint64    // so far
	peak       int       // the greatest length since the queue was empty
	started    int       // calls since the queue was empty
	untilProbe int       // calls that must start before the next probe
	lastLoss   time.Time // when a call was last rejected or timed out
	lastFull   time.Time // when a call last found the queue full
}

// A QueuedCall describes a call that has found no free slot.
type QueuedCall struct {
	Caller   CallerKey
	Slots    int // those that it waits for
	Capacity int // of the queue
	Counters *observe.Counters

	// Claim tries to take a slot, and reports whether the call has finished waiting. The owner's lock is held.
	Claim func() bool
}

// A waiter is a call in the queue.
type waiter struct {
	QueuedCall
	number   uint64 // in arrival order
	arrived  time.Time
	deadline time.Time // zero if there is none
	urgent   bool      // it has overtaken calls of its caller
	doubtful bool      // it is late because its caller would probably cancel it

	place    *list.Element // in Queue.timely or Queue.late; nil once it has left
	caller   *caller       // nil unless it is timely
	ofCaller *list.Element // in caller.waiting

	left chan struct{} // closed when it has left
	err  *rpcerr.Error // why it has left without a slot
}

// Len returns the number of waiting calls.
func (q *Queue) Len() int { return q.timely.Len() + q.late.Len() }

// Wait queues a call until its Claim has succeeded, and counts it as [observe.Queued] meanwhile. mu is the owner's lock, which
// must be held and is released. An error means that the call has no slot, and marks it as not executed.
func (q *Queue) Wait(ctx context.Context, mu *sync.Mutex, call QueuedCall) *rpcerr.Error {
	w := &waiter{QueuedCall: call, arrived: time.Now(), left: make(chan struct{})}
	w.deadline, _ = ctx.Deadline()
	err := q.admit(w)
	mu.Unlock()
	if err != nil {
		return err
	}

	call.Counters.Add(observe.Queued, 1)
	defer call.Counters.Add(observe.Queued, -1)
	select {
	case <-w.left:
		return w.err
	case <-ctx.Done():
	}
	mu.Lock()
	defer mu.Unlock()
	if w.place != nil {
		q.recordTimeout(ctx)
		q.remove(w, rpcerr.FromContext(ctx, rpcerr.ExecutedNo))
	}
	return w.err
}

// admit adds a call that has just arrived, or returns why not.
func (q *Queue) admit(w *waiter) *rpcerr.Error {
	now := w.arrived
	q.slots = w.Slots
	overloaded := q.overloaded(now)
	if q.Len() == 0 && !overloaded {
		q.callers = callers{} // usage from an earlier overload no longer counts
	}
	if overloaded && q.hopeless(w, now) {
		return w.hopelessError()
	}
	if q.Len() >= w.Capacity && !q.makeRoom(w.Caller, now) {
		return w.fullError()
	}
	q.add(w)
	return nil
}

// Dispatch offers free slots to the waiting calls, until n of them have finished waiting or no other can.
func (q *Queue) Dispatch(n int) {
	for n > 0 && q.Len() > 0 && q.startNext(time.Now()) {
		n--
	}
}

// Record tells the queue that a call with context ctx has held a slot for d.
func (q *Queue) Record(ctx context.Context, caller CallerKey, d time.Duration) {
	if q.Len() > 0 && q.service.mean > 0 {
		q.callers.correct(caller, float64(d)/float64(q.service.mean))
		q.callers.recordEnd(caller, ctx.Err() != nil && !q.timedOut(ctx))
	}
	if ctx.Err() == nil {
		q.service.add(d)
		return
	}
	q.service.addInterrupted(d)
	if q.Len() > 0 {
		q.recordTimeout(ctx)
	}
}

// recordTimeout counts a call whose context is done as lost, unless it was canceled long before its deadline.
func (q *Queue) recordTimeout(ctx context.Context) {
	if q.timedOut(ctx) {
		q.lastLoss = time.Now()
	}
}

// timedOut reports whether a context is done because of its deadline. A client has the same deadline, and may cancel the call
// just before the node's timer fires.
func (q *Queue) timedOut(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ok && time.Until(deadline) <= q.service.mean
}

// overloaded reports whether calls have been lost lately, or a long queue has outlasted the burst that began it.
func (q *Queue) overloaded(now time.Time) bool {
	return q.recent(q.lastLoss, now) || q.started > q.peak && q.Len()/QueueFactor > q.slots
}

func (q *Queue) recent(event, now time.Time) bool {
	return now.Sub(event) <= overloadMemory*q.service.mean
}

// startNext gives a slot to the best call that can use one, and reports whether there was one.
func (q *Queue) startNext(now time.Time) bool {
	for w := range q.candidates(now) {
		if w.Claim() {
			q.start(w)
			return true
		}
	}
	return false
}

// start removes a call that has claimed a slot.
func (q *Queue) start(w *waiter) {
	q.started++
	q.untilProbe--
	if q.isProbe(w) {
		q.untilProbe = probeInterval
	}
	q.callers.charge(w.Caller)
	q.remove(w, nil)
}

// candidates returns the calls in the order in which they should start. On the way it finds out which are late or hopeless.
func (q *Queue) candidates(now time.Time) iter.Seq[*waiter] {
	return func(yield func(*waiter) bool) {
		overloaded := q.overloaded(now)
		if overloaded {
			q.rejectHopeless(now)
		}
		if w := waiterOf(q.late.Front()); w != nil && q.starves(w, now) && !yield(w) {
			return
		}
		if w := q.fairest(now, overloaded); w != nil && (overloaded || q.cannotAwaitTurn(w, now)) && !yield(w) {
			return
		}
		for w := range waiters(q.timely.Front(), (*list.Element).Next) {
			if !q.checkLate(w, now, overloaded) && !yield(w) {
				return
			}
		}
		for w := range waiters(q.late.Back(), (*list.Element).Prev) {
			if overloaded && q.hopeless(w, now) {
				q.reject(w, now)
			} else if !yield(w) {
				return
			}
		}
	}
}

// rejectHopeless rejects the calls that became late first, so that their callers learn in time that they did not run.
func (q *Queue) rejectHopeless(now time.Time) {
	for w := waiterOf(q.late.Front()); w != nil && q.hopeless(w, now); w = waiterOf(q.late.Front()) {
		q.reject(w, now)
	}
}

// reject rejects a hopeless call.
func (q *Queue) reject(w *waiter, now time.Time) {
	q.lastLoss = now
	q.remove(w, w.hopelessError())
}

// fairest returns the oldest timely call of the caller with the least usage, or nil.
func (q *Queue) fairest(now time.Time, overloaded bool) *waiter {
	w := q.callers.next()
	for w != nil && q.checkLate(w, now, overloaded) {
		w = q.callers.next()
	}
	return w
}

// checkLate reports whether a timely call has become late, and then moves it. Without overload, its deadline counts only if it is hopeless.
func (q *Queue) checkLate(w *waiter, now time.Time, overloaded bool) bool {
	w.doubtful = q.mayBeAbandoned(w, now)
	late := w.doubtful || q.hopeless(w, now) || overloaded && q.runsOutOfTime(w, now)
	if late {
		q.unlist(w)
		w.place = q.late.PushBack(w)
	}
	return late
}

// makeRoom rejects a waiting call in favor of a new one from the given caller, and reports whether it did.
func (q *Queue) makeRoom(key CallerKey, now time.Time) bool {
	q.lastLoss = now
	q.lastFull = now
	if oldest := waiterOf(q.timely.Front()); oldest != nil {
		q.checkLate(oldest, now, true)
	}
	victim := waiterOf(q.late.Front())
	if victim == nil {
		victim = q.callers.excess(key)
	}
	if victim != nil {
		q.remove(victim, victim.fullError())
	}
	return victim != nil
}

func (q *Queue) add(w *waiter) {
	q.arrivals++
	w.number = q.arrivals
	w.place = q.timely.PushBack(w)
	before := q.overtaken(w)
	w.urgent = before != nil
	q.callers.add(w, before)
	q.peak = max(q.peak, q.Len())
}

// remove ends a call's wait. err is nil if it has a slot.
func (q *Queue) remove(w *waiter, err *rpcerr.Error) {
	q.unlist(w)
	w.err = err
	close(w.left)
	if q.Len() == 0 {
		q.peak = 0
		q.started = 0
	}
}

func (q *Queue) unlist(w *waiter) {
	if w.caller == nil {
		q.late.Remove(w.place)
	} else {
		q.timely.Remove(w.place)
		q.callers.remove(w)
	}
	w.place = nil
}

func (c *QueuedCall) fullError() *rpcerr.Error { return c.limitError("retry later") }

func (c *QueuedCall) hopelessError() *rpcerr.Error {
	return c.limitError("the call cannot finish before its deadline; retry later")
}

func (c *QueuedCall) limitError(advice string) *rpcerr.Error {
	e := rpcerr.LimitError(rpcerr.LimitMaxConcurrent, int64(c.Slots), rpcerr.ExecutedNo,
		"concurrency limit reached (%d running, %d queued); %s", c.Slots, c.Capacity, advice)
	return e.WithDetail(rpcerr.DetailQueued, int64(c.Capacity))
}

// waiters iterates over a list from e on. The current element may be removed.
func waiters(e *list.Element, step func(*list.Element) *list.Element) iter.Seq[*waiter] {
	return func(yield func(*waiter) bool) {
		for e != nil {
			w := waiterOf(e)
			e = step(e)
			if !yield(w) {
				return
			}
		}
	}
}

// waiterOf returns nil for a nil element.
func waiterOf(e *list.Element) *waiter {
	if e == nil {
		return nil
	}
	w, _ := e.Value.(*waiter)
	return w
}
