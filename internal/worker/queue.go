package worker

import (
	"context"
	"slices"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// slot is a worker's room for a call, or says why the call gets none.
type slot struct {
	member  *groupMember
	offer   workerOffer // of the worker at that moment
	refusal *rpcerr.Error
}

// waitingCall is a call for which no worker of the group has room.
type waitingCall struct {
	slotRequest
	found chan slot // has room for the one place
}

// slotRequest is a call that looks for a worker.
type slotRequest struct {
	tried      []*Worker // that it does not go to again
	mayHaveRun bool      // so it goes only to a worker that promises, by its offer, that it may run twice
}

// choose takes a place for a call at the worker that runs the fewest calls and has room. If all workers
// run as many calls of the function as they take, the call waits for its turn, as it does for a function in
// Go. The refusal says why no worker takes the call. Another node may still have one.
func (c *group) choose(ctx context.Context, a slotRequest, counts *observe.Counters) slot {
	c.mu.Lock()
	found, busy := c.find(a, false)
	if found.member != nil || busy == 0 {
		c.mu.Unlock()
		return found
	}
	if room := admission.QueueFactor * busy; c.waiting.Len() >= room {
		c.mu.Unlock()
		e := rpcerr.LimitError("max_concurrent", int64(busy), rpcerr.ExecutedNo,
			"the workers of the function run %d calls already and %d wait, which are their bounds: try again, or elsewhere", busy, room)
		return slot{refusal: e.WithDetail("queued", int64(room))}
	}
	w := &waitingCall{a, make(chan slot, 1)}
	e := c.waiting.PushBack(w)
	c.mu.Unlock()
	counts.Add(observe.Queued, 1)
	defer counts.Add(observe.Queued, -1)
	select {
	case found = <-w.found:
		return found
	case <-ctx.Done():
	}
	c.mu.Lock()
	c.waiting.Remove(e) // does nothing if settle has removed it
	c.mu.Unlock()
	select {
	case found = <-w.found: // it came at the same time, and another call can use it
		if found.member != nil {
			c.leave(found.member)
		}
	default:
	}
	return slot{refusal: rpcerr.FromContext(ctx, rpcerr.ExecutedNo)}
}

// find takes a place for a call. If all workers that could take the call run as many calls of the function as
// they take, it returns no place, and how many calls these run. The caller holds mu.
func (c *group) find(a slotRequest, waited bool) (found slot, busy int) {
	var best *groupMember
	var full *rpcerr.Error
	for i := range c.members {
		h := c.members[(c.next+i)%len(c.members)]
		if !h.suits(a) {
			continue
		}
		most := h.offer.MaxConcurrent
		if most > 0 && h.running >= most {
			busy += min(most, maxWorkerQueue)
			continue
		}
		// A call that has waited for its turn does not wait for those of other functions too, which nothing
		// would tell this group of.
		if e := h.worker.full(); e != nil && (most == 0 || !waited) {
			full = e
			continue
		}
		if best == nil || h.worker.InFlight.Load() < best.worker.InFlight.Load() {
			best = h
		}
	}
	switch {
	case best != nil:
		c.next++
		best.running++
		best.worker.InFlight.Add(1)
		return slot{member: best, offer: best.offer}, 0
	case busy > 0:
		return slot{}, busy
	case full != nil:
		return slot{refusal: full}, 0
	default:
		return slot{refusal: rpcerr.New(rpcerr.NotFound, rpcerr.ExecutedNo, "the function %q was withdrawn a moment ago by the last worker that had it %s: try again", c.name, registry.DescribeLocs(c.locs))}, 0
	}
}

// maxWorkerQueue bounds what one worker adds to the calls that may wait, a quarter of it.
const maxWorkerQueue = 1 << 14

// settle gives places to at most so many of the calls that wait, the first ones first, and refuses those that
// no worker is left for. So whenever there is room for a call, none that could use it waits. The caller holds
// mu.
func (c *group) settle(most int) {
	for e := c.waiting.Front(); e != nil && most > 0; {
		next := e.Next()
		w, _ := e.Value.(*waitingCall)
		if found, busy := c.find(w.slotRequest, true); busy == 0 {
			c.waiting.Remove(e)
			w.found <- found
			if found.member != nil {
				most--
			}
		}
		e = next
	}
}

// suits reports whether a call may go to the worker.
func (h *groupMember) suits(a slotRequest) bool {
	return !slices.Contains(a.tried, h.worker) && (h.offer.Idempotent || !a.mayHaveRun)
}

// full says why the worker takes no further call, and returns nil if it does. Calls of other groups may begin
// at the same moment, so the number of calls on a link may exceed its bound by as many.
func (w *Worker) full() *rpcerr.Error {
	if most := int64(w.self.Config.MaxInFlightPerLink); w.InFlight.Load() >= most {
		return rpcerr.InFlightError("in_flight_per_link", most, "calls are running at the worker")
	}
	return nil
}

// leave gives back the place that choose took.
func (c *group) leave(h *groupMember) {
	c.mu.Lock()
	defer c.mu.Unlock()
	h.running--
	h.worker.InFlight.Add(-1)
	c.settle(1)
}
