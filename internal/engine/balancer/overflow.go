package balancer

import (
	"slices"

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
		if next.Target.InFlight() < best.Target.InFlight() {
			best = next
		}
	}
	return best, false
}

func (p *Picker) isFull(choice cluster.Choice, q *Query) bool {
	return choice.Target.Full(q.terms.Deadline, p.clock)
}
