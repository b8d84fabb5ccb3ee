package balancer

import (
	"context"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// maxOrderedOverflow is how many targets a call passes over in its own order, such as that of its key. One more is then
// chosen by load, so that the work is bounded and any number of targets can still share the calls.
const maxOrderedOverflow = 8

// overflow returns first unless it is full and another target is not. Keys, preferences and large inputs would
// otherwise send every call to the same target, however many it rejects.
//
// A target that has rejected nothing is presumed to be like the full one, and gets more calls than that could take only if there
// is no better choice. Otherwise each target in turn would fill its queue with calls that then miss their deadlines.
func (p *Picker) overflow(first cluster.Choice, q *Query, tried []*route.Node) cluster.Choice {
	now := p.env.Node.Clock()
	presumed := q.presumedCapacity
	if presumed == 0 {
		if !first.Target.Capacity().Full(now) {
			return first
		}
		presumed = first.Target.Capacity().Estimate()
	}
	var best cluster.Choice
	rest := *q
	tried = slices.Clip(tried)
	next := first
	for passed := 0; ; passed++ {
		capacity := next.Target.Capacity()
		switch {
		case next.Probe:
			return next
		case capacity.Full(now), passed > 0 && !next.Target.Healthy():
		case capacity.InFlight() < presumed:
			return next
		case best.Target == nil || capacity.InFlight() < best.Target.Capacity().InFlight():
			best = next
		}
		if passed == maxOrderedOverflow {
			break
		}
		if passed == maxOrderedOverflow-1 {
			rest.Key = 0
			rest.Holders = nil
			rest.prefer = nil
		}
		tried = append(tried, next.Target.Node)
		var err error
		if next, err = p.choose(&rest, tried); err != nil {
			break
		}
	}
	if best.Target == nil {
		return first
	}
	return best
}

// mayOverflow reports whether the coordinator has a reason and the freedom to replace a choice for q.
func (q *Query) mayOverflow(choice cluster.Choice) bool {
	return (q.presumedCapacity > 0 || choice.Target.Capacity().Limited()) && q.Hops == 0 && !q.LocalOnly
}

// RejectedBy tells later picks for q that the target of pick was full.
func (q *Query) RejectedBy(pick *Pick) { q.presumedCapacity = pick.Target.Capacity().Estimate() }

// Fits reports whether the target is expected to have capacity for the call. The pick must not have ended.
func (p *Pick) Fits() bool { return p.Target.Capacity().Fits(p.picker.env.Node.Clock(), p.ahead) }

// recordCapacity learns from a call that ended at now. ctx and err are the call's.
func (p *Pick) recordCapacity(ctx context.Context, err error, now int64, elapsed time.Duration) {
	capacity := p.Target.Capacity()
	if err != nil && IsLoadRejection(err) {
		slots, _ := rpcerr.From(err).Details[rpcerr.DetailMax].(int64)
		capacity.Reject(now, elapsed, p.ahead, slots)
		return
	}
	if !capacity.Limited() {
		return
	}
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < elapsed {
		outcome := classify(err) // a client has the same deadline, and may cancel the call just before it
		capacity.RecordLate(now, elapsed, p.ahead, outcome == route.TimedOut || outcome == route.Canceled)
	}
}

// IsLoadRejection reports whether err is a load limit, which other commands of the request may have caused.
func IsLoadRejection(err error) bool {
	e := rpcerr.From(err)
	return e.Code == rpcerr.ResourceExhausted && e.Executed != rpcerr.ExecutedYes && rpcerr.IsLoadLimit(e.Limit())
}
