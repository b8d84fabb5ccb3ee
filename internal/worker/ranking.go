package worker

import (
	"slices"

	"github.com/mpreg/mpreg/internal/route"
)

// This file decides which members of a group may run a call, and which of them is the best choice. A call with a
// routing key ranks members by rendezvous hashing: the key and a worker's number give a weight, and the highest weight
// wins.

// ownerFor returns the only member that may run a sharded call, or nil if the call is not sharded or the group is
// empty. The owner is the responsive member with the highest weight for the key. An unresponsive worker owns keys only
// if all are unresponsive, because its successor has taken its keys or soon will. The caller holds g.mu.
func (g *group) ownerFor(req slotRequest) (owner *member) {
	if !req.owned {
		return nil
	}
	for _, m := range g.members {
		if owner == nil || (owner.unresponsive() && !m.unresponsive()) {
			owner = m
			continue
		}
		equallyResponsive := owner.unresponsive() == m.unresponsive()
		if equallyResponsive && route.KeyWeight(m.worker.number, req.Key) > route.KeyWeight(owner.worker.number, req.Key) {
			owner = m
		}
	}
	return owner
}

// unresponsive reports the state that [Worker.SetUnresponsive] sets.
func (m *member) unresponsive() bool { return m.worker.routing.IsSuspect() }

// prefers reports whether m is a better choice than other, which may be nil. The first difference decides, in favor of
// the member that:
//
//  1. has the better health state;
//  2. is not expected to decline the call as busy;
//  3. has the higher weight for the call's key (for a call with a key, the comparison ends here);
//  4. is not retrying a call that may crash the worker;
//  5. is not being held back by awaitsTurn;
//  6. has the lower load.
func (req slotRequest) prefers(m, other *member) bool {
	if other == nil {
		return true
	}
	if state, otherState := req.healthState(m), req.healthState(other); state != otherState {
		return state < otherState
	}
	otherFull := req.isFull(other)
	switch {
	case req.isFull(m) != otherFull:
		return otherFull
	case req.Key != 0:
		return route.KeyWeight(m.worker.number, req.Key) > route.KeyWeight(other.worker.number, req.Key)
	case m.worker.isolating.Load() != other.worker.isolating.Load():
		return other.worker.isolating.Load()
	case m.awaitsTurn() != other.awaitsTurn():
		return other.awaitsTurn()
	default:
		return m.load() < other.load()
	}
}

// healthState returns the health state of m for this call. A lower state is preferred.
func (req slotRequest) healthState(m *member) route.HealthState {
	displaced := req.overflow || len(req.tried) > 0 // the call cannot afford to wait for its worker, or has failed there
	return m.target.HealthState(route.AffinityOf(req.Key, displaced), m.group.clock)
}

// isFull reports whether m has declined calls as busy, and is expected to decline this one.
func (req slotRequest) isFull(m *member) bool {
	return m.target.Full(req.options.Deadline, m.group.clock)
}

// awaitsTurn reports whether m should get a call only if no other worker has a free slot. A broken worker that responds
// at once is always the least loaded, so a much faster worker is held to about twice its even share, as a node is.
// The caller holds group.mu.
func (m *member) awaitsTurn() bool { return m.group.next < m.nextTurn }

// load returns the member's load. It counts the calls of all the worker's functions, because a worker may be able to
// run only one call at a time. Streams may be idle, so they count only toward their own function. The caller holds
// group.mu.
func (m *member) load() float64 {
	calls := max(m.worker.inFlight.Load()-m.worker.streams.Load(), int64(m.running))
	return m.target.Load(calls, m.group.clock)
}

// eligible reports whether the member may run the call. A call never returns to a worker at which it has failed, and a
// call that may already have run needs an idempotent offer.
func (m *member) eligible(req slotRequest) bool {
	return !slices.Contains(req.tried, m.worker) && (m.offer.Idempotent || !req.mayHaveRun)
}
