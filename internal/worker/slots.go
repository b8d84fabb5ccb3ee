package worker

import (
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

// A call holds a slot, its reservation at a worker, for longer than it awaits a response. This file handles the time
// before and after:
//
//   - Before a call is sent, the worker does not know of it. A worker that is leaving may disconnect as soon as its
//     GOODBYE is confirmed, so the confirmation must wait for such calls. Each call gets a ticket, a sequence number,
//     with its slot, and AfterSent waits for the tickets issued so far.
//   - After a call is canceled, its function may still be running. If the function has a concurrency limit and the
//     worker responds to canceled calls, the call keeps its slot until that response; see Worker.cancel.

// maxWaiters limits the pending callbacks of AfterSent. So many accumulate only if the worker is not reading, and
// further callbacks then run at once.
const maxWaiters = 1 << 10

// A sendWaiter is a pending callback of AfterSent.
type sendWaiter struct {
	lastTicket uint64 // the newest ticket when AfterSent was called
	unsent     int    // the number of calls up to lastTicket that have not been sent yet
	done       func()
}

// expectCall records that a call has been given a slot. Its ticket must be passed to callSent.
func (w *Worker) expectCall() (ticket uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastTicket++
	w.unsent++
	return w.lastTicket
}

// callSent records that the call with the given ticket either has been sent, so that no later message can overtake it,
// or will never be sent. It runs the callbacks that were waiting only for this call.
func (w *Worker) callSent(ticket uint64) {
	var ready []func()
	w.mu.Lock()
	w.unsent--
	w.waiters = slices.DeleteFunc(w.waiters, func(waiter *sendWaiter) bool {
		if ticket <= waiter.lastTicket {
			waiter.unsent--
			if waiter.unsent == 0 {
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
		w.waiters = append(w.waiters, &sendWaiter{lastTicket: w.lastTicket, unsent: w.unsent, done: done})
	}
	w.mu.Unlock()
	if !wait {
		done()
	}
}

// Awaited reports whether any caller waits for the worker. Once [Pool.Unregister] has removed all offers, no new call
// can arrive, so a false result stays false.
func (w *Worker) Awaited() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.unsent > 0 || len(w.calls) > 0
}

// A canceledCall may still be running at its worker.
type canceledCall struct {
	member *member   // the member whose slot the call holds; nil if the function has no concurrency limit
	limit  int       // the member's concurrency limit
	since  time.Time // when the call was canceled
	ended  func()    // reports that the function has stopped; see [registry.ExternalCall.Linger]
}

func (c canceledCall) end() {
	c.ended()
	if c.member != nil {
		c.member.release()
	}
}

// cancel unregisters a call and asks the worker to stop it. It reports false if the call is no longer pending.
//
// If the worker has promised to respond to canceled calls, the call counts as running until that response arrives. If
// the function also has a concurrency limit, the call keeps its slot until then. Without that, the next call would be
// sent to a worker that is still occupied, and wait there.
func (w *Worker) cancel(id string, s *slot, call *callState) bool {
	w.mu.Lock()
	_, pending := w.calls[id]
	delete(w.calls, id)
	limited := s.offer.MaxConcurrent > 0
	// Slots bound the canceled calls of a limited function. For other functions, the per-link limit does.
	keep := pending && w.answersCanceled.Load() && (limited || len(w.canceled) < w.node.Config.MaxInFlightPerLink)
	if keep {
		c := canceledCall{limit: s.offer.MaxConcurrent, since: time.Now(), ended: call.Linger()}
		if limited {
			c.member = s.member
			s.kept = true
		}
		w.canceled[id] = c
	}
	w.mu.Unlock()
	if !pending {
		return false
	}
	if sent := w.sendCancel(id); !sent {
		w.EndCanceled(id)
	}
	return true
}

// sendCancel asks the worker to stop a call, without blocking. It reports false if the link is closed or its send queue
// is full. The request is not repeated, so the function may keep running.
func (w *Worker) sendCancel(id string) bool {
	return w.link.TrySend(w.kind, wire.AppendCancel(nil, id)) == nil
}

// EndCanceled records that a canceled call has stopped.
func (w *Worker) EndCanceled(id string) {
	w.mu.Lock()
	c, ok := w.canceled[id]
	delete(w.canceled, id)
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
