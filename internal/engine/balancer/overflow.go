package balancer

import (
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/route"
)

// maxOrderedOverflow is how many targets a call passes over in its own order, such as that of its key. One more is then
// chosen by load, so that the work is bounded and any number of targets can still share the calls.
const maxOrderedOverflow = 8

// overflow returns the next usable target after the full one that is not full itself. Keys, preferences and large inputs would
// otherwise send every call to the same target, however many it rejects. If all are full, it returns the least loaded, and false.
func (p *Picker) overflow(full cluster.Choice, q *Query, tried []*route.Node) (_ cluster.Choice, hasRoom bool) {
	best, next := full, full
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
			return next, true
		}
		if next.Target.InFlight() <= best.Target.InFlight() { // other coordinators fill the earlier ones first
			best = next
		}
	}
	return best, false
}

func (p *Picker) isFull(choice cluster.Choice, q *Query) bool {
	return choice.Target.Full(q.terms.Deadline, p.clock)
}

// mayWaitTooLong reports whether the queue of the chosen target could cost a call its result. A key or a preference fills it while
// others are free, and a short timeout does not last through it.
func (q *Query) mayWaitTooLong(choice cluster.Choice) bool {
	if q.Key != 0 || len(q.prefer) > 0 {
		return true
	}
	deadline := q.terms.Deadline
	return !deadline.IsZero() && time.Until(deadline) < (1+admission.QueueFactor)*choice.Target.BaselineLatency()
}
