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
	timeout := timeoutSince(q.deadline, 0)
	presumed := q.presumedCapacity
	if presumed == 0 {
		capacity := first.Target.Capacity(timeout)
		if !capacity.Full(now) {
			return first
		}
		presumed = capacity.Estimate()
	}
	var best cluster.Choice
	rest := *q
	tried = slices.Clip(tried)
	next := first
	for passed := 0; ; passed++ {
		inFlight := next.Target.Health.InFlight()
		switch {
		case next.Probe:
			return next
		case next.Target.Capacity(timeout).Full(now), passed > 0 && !next.Target.Healthy():
		case inFlight < presumed:
			return next
		case best.Target == nil || inFlight < best.Target.Health.InFlight():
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
	return (q.presumedCapacity > 0 || choice.Target.Health.HasRejected()) && q.Hops == 0 && !q.LocalOnly
}

// RejectedBy tells later picks for q that the target of pick was full. The pick must have ended.
func (q *Query) RejectedBy(pick *Pick) { q.presumedCapacity = pick.estimate }

// Fits reports whether the target is expected to have capacity for the call. The pick must not have ended.
func (p *Pick) Fits(q *Query) bool {
	return p.Target.Capacity(timeoutSince(q.deadline, 0)).Fits(p.picker.env.Node.Clock(), p.ahead)
}

// timeoutSince returns the time that was left until deadline, which may be zero, the given time ago.
func timeoutSince(deadline time.Time, ago time.Duration) time.Duration {
	if deadline.IsZero() {
		return route.NoTimeout
	}
	return min(time.Until(deadline), route.NoTimeout-ago) + ago
}

// recordCapacity learns from a call that ended at now. ctx and err are the call's.
func (p *Pick) recordCapacity(ctx context.Context, err error, now int64, elapsed time.Duration) {
	rejected := err != nil && IsLoadRejection(err)
	if !rejected && !p.Target.Health.HasRejected() {
		return
	}
	deadline, _ := ctx.Deadline()
	timeout := timeoutSince(deadline, elapsed)
	capacity := p.Target.Capacity(timeout)
	if rejected {
		slots, _ := rpcerr.From(err).Details[rpcerr.DetailMax].(int64)
		capacity.Reject(now, elapsed, p.ahead, slots)
		p.estimate = capacity.Estimate()
		return
	}
	if elapsed > timeout/2 {
		outcome := classify(err) // a client has the same deadline, and may cancel the call just before it
		capacity.RecordLate(now, elapsed, p.ahead, outcome == route.TimedOut || outcome == route.Canceled)
	}
}

// IsLoadRejection reports whether err is a load limit, which other commands of the request may have caused.
func IsLoadRejection(err error) bool {
	e := rpcerr.From(err)
	return e.Code == rpcerr.ResourceExhausted && e.Executed != rpcerr.ExecutedYes && rpcerr.IsLoadLimit(e.Limit())
}
