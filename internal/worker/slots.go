package worker

import (
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

// A call holds a slot at a worker from before it is sent until after it has ended. This file handles both
// margins: a worker that is leaving must wait for calls that are about to be sent, and a canceled call may
// still be running.

// maxWaiters limits the callbacks of AfterSent. Further ones run at once, because the worker is not reading.
const maxWaiters = 1 << 10

// A sendWaiter waits for the calls that had a slot when it was created.
type sendWaiter struct {
	last   uint64 // the ticket of the newest of them
	unsent int
	done   func()
}

// expectCall records that a call has been given a slot. Its ticket must be passed to callSent.
func (w *Worker) expectCall() (ticket uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastTicket++
	w.unsent++
	return w.lastTicket
}

// callSent records that a call has been sent, so that no message can overtake it, or never will be.
func (w *Worker) callSent(ticket uint64) {
	var ready []func()
	w.mu.Lock()
	w.unsent--
	w.waiters = slices.DeleteFunc(w.waiters, func(waiter *sendWaiter) bool {
		if ticket <= waiter.last {
			if waiter.unsent--; waiter.unsent == 0 {
				ready = append(ready, waiter.done)
			}
		}
		return waiter.unsent == 0
	})
	w.mu.Unlock()
	for _, done := range ready {
		done()
	}
}

// AfterSent calls done once every call that has a slot now has been sent. After [Pool.Unregister],
// a message that done sends therefore follows the last call of those functions. done must not block.
func (w *Worker) AfterSent(done func()) {
	w.mu.Lock()
	wait := w.unsent > 0 && len(w.waiters) < maxWaiters
	if wait {
		w.waiters = append(w.waiters, &sendWaiter{w.lastTicket, w.unsent, done})
	}
	w.mu.Unlock()
	if !wait {
		done()
	}
}

// Awaited reports whether a caller waits for the worker. After [Pool.Unregister], false is final.
func (w *Worker) Awaited() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.unsent > 0 || len(w.calls) > 0
}

// A canceledCall may still be running at its worker.
type canceledCall struct {
	member *member   // whose slot it holds, or nil
	limit  int       // the number of that member's slots
	since  time.Time // when it was canceled
	ended  func()    // see [registry.ExternalCall.Linger]
}

func (c canceledCall) end() {
	c.ended()
	if c.member != nil {
		c.member.release()
	}
}

// cancel unregisters a call and asks the worker to stop it. It reports false if the call is no longer
// pending. If the worker will say when the function has stopped, the call counts as running until then. With a
// concurrency limit, cancel also takes over its slot, so that other calls do not wait behind it.
func (w *Worker) cancel(u string, s *slot, call *callState) bool {
	w.mu.Lock()
	_, pending := w.calls[u]
	delete(w.calls, u)
	limited := s.offer.MaxConcurrent > 0
	keep := pending && w.answersCanceled.Load() && (limited || len(w.canceled) < w.node.Config.MaxInFlightPerLink)
	if keep {
		c := canceledCall{limit: s.offer.MaxConcurrent, since: time.Now(), ended: call.Linger()}
		if limited {
			c.member, s.kept = s.member, true
		}
		w.canceled[u] = c
	}
	w.mu.Unlock()
	if !pending {
		return false
	}
	if !w.sendCancel(u) {
		w.EndCanceled(u)
	}
	return true
}

// sendCancel reports false if the queue is full. The worker is then not reading, and the call keeps running.
func (w *Worker) sendCancel(u string) bool {
	return w.link.TrySend(w.kind, wire.AppendCancel(nil, u)) == nil
}

// EndCanceled records that a canceled call has stopped.
func (w *Worker) EndCanceled(u string) {
	w.mu.Lock()
	c, ok := w.canceled[u]
	delete(w.canceled, u)
	w.mu.Unlock()
	if ok {
		c.end()
	}
}

// StuckFunction returns a function whose slots are all held by calls that were canceled at least age ago, or "".
// A function without a concurrency limit has no slots.
func (w *Worker) StuckFunction(age time.Duration) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	held := make(map[*member]int)
	for _, c := range w.canceled {
		if c.member == nil || time.Since(c.since) < age {
			continue
		}
		held[c.member]++
		if held[c.member] >= c.limit {
			return c.member.group.name
		}
	}
	return ""
}
