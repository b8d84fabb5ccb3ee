package worker

import (
	"context"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// maxQueuedSlots caps how many of one worker's slots count toward the queue's capacity, which is
// [admission.QueueFactor] calls per slot.
const maxQueuedSlots = 1 << 14

// slot is a reservation for one call at a worker, or the reason why there is none.
type slot struct {
	member *member
	offer  workerOffer // at the time of the reservation
	ticket uint64      // from Worker.expectCall
	kept   bool        // the worker releases it; see Worker.cancel
	err    *rpcerr.Error

	awaited *member  // the busy worker of the call's key, if the call has to wait for that
	suspect *suspect // if the call is one
}

// discard releases a slot whose call is not sent.
func (s *slot) discard() {
	s.member.worker.callSent(s.ticket)
	s.member.release()
	s.endIsolation()
}

// endIsolation lets another suspect use the slot's worker.
func (s *slot) endIsolation() {
	if s.suspect != nil {
		s.member.group.isolation.release(s.suspect)
	}
}

// slotRequest restricts the workers that may run a call.
type slotRequest struct {
	caller     admission.CallerKey
	tried      []*Worker // excluded
	only       *Worker   // if not nil, the one that isolation has assigned
	mayHaveRun bool      // requires an idempotent offer
	key        uint64    // affinity key; 0 if none
	overflow   bool      // the worker of its key has too long a queue, so the call may pass over busy workers
}

// acquire reserves a slot at the worker of the call's key, or else at the least loaded one. If the
// concurrency limit leaves none, the call is queued, as for a Go function.
// After a rejection, another node may still run the call.
func (g *group) acquire(ctx context.Context, req slotRequest) slot {
	g.mu.Lock()
	found, busy := g.tryAcquire(req, false)
	full := g.waiting.Len() >= admission.QueueFactor*busy
	if found.awaited != nil && (full || !g.canAwait(ctx, found.awaited)) {
		req.overflow = true
		found, busy = g.tryAcquire(req, false)
	}
	if busy == 0 {
		g.mu.Unlock()
		return found
	}
	if m := found.awaited; m != nil {
		m.awaitedBy.Add(1)
		defer m.awaitedBy.Add(-1)
	}
	return g.await(ctx, req, busy)
}

// canAwait reports whether a call should wait for m, the worker of its key. It should not if m's part of the queue is full, or
// if it would risk its deadline. The caller holds g.mu.
func (g *group) canAwait(ctx context.Context, m *member) bool {
	slots := min(m.offer.MaxConcurrent, maxQueuedSlots)
	ahead := int(m.awaitedBy.Load())
	return ahead < admission.QueueFactor*slots && g.waiting.HasTime(ctx, ahead, slots)
}

// await queues a call for one of the given number of slots. It releases g.mu, which must be held.
func (g *group) await(ctx context.Context, req slotRequest, slots int) slot {
	var found slot
	err := g.waiting.Wait(ctx, &g.mu, admission.QueuedCall{
		Caller: req.caller, Slots: slots, Capacity: admission.QueueFactor * slots, Counters: g.counters,
		Claim: func() bool {
			var busy int
			found, busy = g.tryAcquire(req, true)
			return busy == 0 // also if no eligible worker is left
		},
	})
	if err != nil {
		return slot{err: err}
	}
	if found.member != nil && ctx.Err() != nil { // the slot was granted concurrently
		found.discard()
		return slot{err: rpcerr.FromContext(ctx, rpcerr.ExecutedNo)}
	}
	return found
}

// recordDuration tells the queue that the call with context ctx has run since start.
func (g *group) recordDuration(ctx context.Context, caller admission.CallerKey, start time.Time) {
	d := time.Since(start)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.waiting.Record(ctx, caller, d)
}

// release returns a slot reserved by acquire.
func (m *member) release() {
	g := m.group
	g.mu.Lock()
	defer g.mu.Unlock()
	m.running--
	m.worker.inFlight.Add(-1)
	g.waiting.Dispatch(1)
}

// tryAcquire reserves a slot without waiting. If the call has to wait for a concurrency limit, it
// returns the number of slots that the queue serves as busy. The caller holds g.mu.
func (g *group) tryAcquire(req slotRequest, waited bool) (found slot, busy int) {
	var best, awaited *member // the first choices with and without a free slot
	var full *rpcerr.Error
	slots, others := 0, 0
	for i := range g.members {
		m := g.members[(g.next+i)%len(g.members)]
		if !m.eligible(req) {
			continue
		}
		limit := m.offer.MaxConcurrent
		if req.only != nil && m.worker != req.only {
			others += min(limit, maxQueuedSlots) // their calls share the queue
			continue
		}
		slots += min(limit, maxQueuedSlots)
		if limit > 0 && m.running >= limit {
			busy += min(limit, maxQueuedSlots)
			if req.key != 0 && !req.overflow && req.prefers(m, awaited) {
				awaited = m
			}
			continue
		}
		// A queued call ignores the per-link limit, because this group is not notified when calls
		// of other functions finish.
		if e := m.worker.checkCapacity(); e != nil && (limit == 0 || !waited) {
			full = e
			continue
		}
		if req.prefers(m, best) {
			best = m
		}
	}
	switch {
	case awaited != nil && req.prefers(awaited, best):
		return slot{awaited: awaited}, slots + others // calls with other keys share the queue
	case best != nil:
		if req.key == 0 {
			g.next++
		}
		best.running++
		best.worker.inFlight.Add(1)
		return slot{member: best, offer: best.offer, ticket: best.worker.expectCall()}, 0
	case busy > 0:
		return slot{}, busy + others
	case full != nil:
		return slot{err: full}, 0
	default:
		return slot{err: g.noWorkerError()}, 0
	}
}

// noWorkerError returns the error of a call for which no worker is eligible.
func (g *group) noWorkerError() *rpcerr.Error {
	return rpcerr.New(rpcerr.NotFound, rpcerr.ExecutedNo,
		"function %q %s was just unregistered by its last worker; retry the call", g.name, registry.DescribeLocs(g.locs))
}

// prefers reports whether m is a better choice than other, which may be nil. A key orders workers by
// rendezvous hashing, as it does nodes.
func (req slotRequest) prefers(m, other *member) bool {
	switch {
	case other == nil:
		return true
	case m.worker.unresponsive.Load() != other.worker.unresponsive.Load():
		return other.worker.unresponsive.Load()
	case req.key != 0:
		return route.KeyWeight(m.worker.number, req.key) > route.KeyWeight(other.worker.number, req.key)
	case m.worker.isolating.Load() != other.worker.isolating.Load():
		return other.worker.isolating.Load()
	default:
		return m.worker.inFlight.Load() < other.worker.inFlight.Load()
	}
}

// eligible reports whether the member may run the call.
func (m *member) eligible(req slotRequest) bool {
	return !slices.Contains(req.tried, m.worker) && (m.offer.Idempotent || !req.mayHaveRun)
}
