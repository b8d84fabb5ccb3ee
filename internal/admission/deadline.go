package admission

import (
	"container/list"
	"context"
	"time"
)

// maxTransit is the most that is kept of a call's time for its way to the node and back, which the node cannot measure.
const maxTransit = 500 * time.Millisecond

func (w *waiter) timeout() time.Duration { return w.deadline.Sub(w.arrived) }

// probeInterval is how many calls start between two probes, which bounds the slots that those waste.
const probeInterval = 32

// isProbe reports whether a call never had as much time as any recent call has needed. It may be of a faster kind, which
// only starting it can show.
func (q *Queue) isProbe(w *waiter) bool {
	return !w.deadline.IsZero() && w.timeout() <= q.service.shortest
}

// hopeless reports whether a call has less time left than any recent call has needed, and is not due as a probe.
func (q *Queue) hopeless(w *waiter, now time.Time) bool {
	if w.deadline.IsZero() || q.isProbe(w) && q.untilProbe <= 0 {
		return false
	}
	return w.deadline.Sub(now) <= q.service.shortest
}

// slack returns how long a call with a deadline can wait.
func (q *Queue) slack(w *waiter) time.Duration {
	return max(w.timeout()-q.service.long(), (w.timeout()-q.service.shortest)/3) // durations may vary by more than the timeout
}

// tooLong reports whether waiting this long would put a call in danger of missing its deadline.
func (q *Queue) tooLong(w *waiter, wait time.Duration) bool {
	return !w.deadline.IsZero() && wait > q.slack(w)/4*3
}

// expectedWait returns how long a call waits behind n others.
func (q *Queue) expectedWait(n int) time.Duration {
	rounds := (n + q.slots - 1) / q.slots
	return time.Duration(rounds) * q.service.mean
}

// HasTime reports whether a call with context ctx can wait behind n others for one of the given slots.
func (q *Queue) HasTime(ctx context.Context, n, slots int) bool {
	w := waiter{arrived: time.Now()}
	w.deadline, _ = ctx.Deadline()
	return !q.tooLong(&w, time.Duration(n/slots+1)*q.service.mean)
}

// cannotAwaitTurn reports whether a timely call would wait too long behind the calls that arrived before it.
func (q *Queue) cannotAwaitTurn(w *waiter, now time.Time) bool {
	ahead := min(int(w.number-waiterOf(q.timely.Front()).number), q.timely.Len()-1)
	return q.tooLong(w, now.Sub(w.arrived)+q.expectedWait(ahead))
}

// overtaken returns the call before which a new one is queued among those of its caller, or nil if it goes last. It moves ahead
// if it could not wait for them, and they have time to spare.
func (q *Queue) overtaken(w *waiter) *waiter {
	c := q.callers.byKey[w.Caller]
	if c == nil || !q.tooLong(w, q.expectedWait(c.waiting.Len()+1)) || q.isProbe(w) {
		return nil
	}
	if last := waiterOf(c.waiting.Back()); last == nil || !q.canYield(last, w) {
		return nil
	}
	for other := range waiters(c.waiting.Front(), (*list.Element).Next) {
		if q.canYield(other, w) {
			return other
		}
	}
	return nil
}

// maxDelay returns for how long a call with time to spare gives way to others: twice the longest wait in arrival order.
func (q *Queue) maxDelay() time.Duration { return 2 * q.expectedWait(q.peak) }

// canYield reports whether w can let a call that has just arrived go first.
func (q *Queue) canYield(w, urgent *waiter) bool {
	waited := urgent.arrived.Sub(w.arrived)
	hasTime := w.deadline.IsZero() || w.deadline.Sub(urgent.arrived) > 2*urgent.timeout() && waited < q.slack(w)/2
	return hasTime && waited < q.maxDelay()
}

// mayBeAbandoned reports whether a timely call should give way to newer ones, because its caller would probably cancel it.
func (q *Queue) mayBeAbandoned(w *waiter, now time.Time) bool {
	return w.caller.givesUp() && q.started > q.peak && now.Sub(w.arrived) > q.service.mean/2
}

// starves reports whether a call that was expected to be canceled has given way for long enough.
func (q *Queue) starves(w *waiter, now time.Time) bool {
	return w.doubtful && now.Sub(w.arrived) > q.maxDelay()
}

// runsOutOfTime reports whether a timely call in an overloaded queue should give way to newer ones. An urgent call or one of
// a light caller never does: it would have no other to take its turn.
func (q *Queue) runsOutOfTime(w *waiter, now time.Time) bool {
	if w.deadline.IsZero() || w.urgent || q.callers.isLight(w.caller) {
		return false
	}
	waited := now.Sub(w.arrived)
	if q.tooLong(w, waited) {
		return true
	}
	// If some calls fail in any order, a wide margin costs nothing.
	surplus := q.recent(q.lastFull, now) || q.tooLong(w, q.expectedWait(q.Len()))
	slack := q.slack(w)
	return surplus && waited > max(slack/3, slack-maxTransit)
}
