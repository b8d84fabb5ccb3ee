package balancer

import (
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/route"
)

// This file moves calls away from full targets. A target counts as full while it has about as many calls in flight as
// when it last rejected one; see [route.Target.Full]. Without this rule, a key, a preference or a large input would
// send every call to the same target, however many calls that target rejects.

// maxOrderedOverflow is how many targets, including the first choice, are considered in the order that the call's key,
// preference or inputs give. One last target is then chosen by load alone. So the work per call is bounded, and any
// number of targets can still share the calls.
const maxOrderedOverflow = 8

// overflow returns the next choice after full that has capacity. The search stops at a target that is not usable. If
// all the targets that it has seen are full, overflow returns the least loaded of them, and false.
func (p *Picker) overflow(full cluster.Choice, q *Query, tried []*route.Node) (_ cluster.Choice, hasCapacity bool) {
	leastLoaded := full
	next := full
	rest := *q
	tried = slices.Clip(tried)
	for passed := 1; passed <= maxOrderedOverflow; passed++ {
		if passed == maxOrderedOverflow {
			rest.Key = 0
			rest.Holders = nil
			rest.prefer = nil
		}
		tried = append(tried, next.Target.Node)
		var err error
		next, err = p.choose(&rest, tried)
		if err != nil || !next.Usable() {
			break
		}
		if !p.isFull(next, q) {
			if next.Forbidden { // other callers stop here, so searching on could lead only this caller to a standby
				break
			}
			return next, true
		}
		// A tie goes to the later target, because other coordinators fill the earlier targets first.
		if !next.Forbidden && next.Target.InFlight() <= leastLoaded.Target.InFlight() {
			leastLoaded = next
		}
	}
	return leastLoaded, false
}

func (p *Picker) isFull(choice cluster.Choice, q *Query) bool {
	return choice.Target.Full(q.options.Deadline, p.clock)
}

// mayWaitTooLong reports whether the chosen target, if busy, should send the call back for another target to run. That
// holds in two cases. A key or a preference can fill one target's queue while other targets are idle. And a short
// timeout may expire before the call has passed through a full queue and run, which takes about 1+QueueFactor call
// durations.
func (q *Query) mayWaitTooLong(choice cluster.Choice) bool {
	if q.Key != 0 || len(q.prefer) > 0 {
		return true
	}
	deadline := q.options.Deadline
	return !deadline.IsZero() && time.Until(deadline) < (1+admission.QueueFactor)*choice.Target.BaselineLatency()
}
