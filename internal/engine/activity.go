package engine

import (
	"time"

	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// listLossesFor is how long a function or shard without a provider is listed if nobody calls it. It may have been
// removed for good.
const listLossesFor = time.Hour

// Activity returns the calls that ran or still run on this node, the errors that its callers got, and what has no
// provider. Built-in functions are omitted.
func (eng *Engine) Activity() []observe.Activity {
	var report observe.Report
	eng.offers.Registry.AddRuns(&report)
	running := eng.inspectRunning()
	now := eng.node.Clock()
	for _, r := range running {
		report.Add(r.target, func(a *observe.Activity) {
			a.Running++
			a.OldestMS = max(a.OldestMS, observe.Milliseconds(time.Duration(now-r.start)))
		})
	}
	failures := &eng.node.Failures
	failures.AddTo(&report)
	eng.cluster.AddLosses(&report, func(function string, age time.Duration) bool {
		return age < listLossesFor || failures.Unroutable(function)
	})
	return report.List()
}

// RecentErrors returns the latest errors of a function, or of all if it is empty.
func (eng *Engine) RecentErrors(function string) []observe.RecentError {
	eng.inspectRunning()
	return eng.node.Failures.Recent(function)
}

type runningCall struct {
	target observe.Target
	start  int64 // by the node's clock
}

// inspectRunning returns the calls that run on this node. It also reports those that have outlived their deadline:
// their caller has got a timeout, but their task may never end.
func (eng *Engine) inspectRunning() (list []runningCall) {
	var overdue []*observe.Failure
	eng.running.each(func(c *callState) {
		if eng.offers.IsBuiltin(c.cmd.Function) {
			return
		}
		list = append(list, runningCall{c.localTarget(c.run.offer), c.run.start})
		if f := c.overdue(); f != nil {
			overdue = append(overdue, f)
		}
	})
	for key := range eng.running.lingering.Range {
		if r, ok := key.(*runningCall); ok {
			list = append(list, *r)
		}
	}
	for _, f := range overdue {
		eng.node.Failures.Add(f)
	}
	return list
}

// lateAfter is the duration from which a successful call checks whether its caller still waits. A faster one
// would notice the cost.
const lateAfter = 100 * time.Microsecond

// recordRun counts a local attempt that has ended. A rejected one did not run: it would make an overloaded function
// look fast, and blame the node for a caller's arguments.
func (c *callState) recordRun(elapsed time.Duration, err error) {
	offer := c.run.offer
	if err != nil {
		if e := rpcerr.From(err); observe.IsRejection(e.Code, e.Executed) {
			offer.RecordRejection(elapsed)
			return
		}
	}
	h := offer.RecordCall(elapsed, observe.ShardOf(offer.Locs, c.cmd.Locs, c.cmd.Sharded))
	switch {
	case err != nil:
		h.MarkFailed(c.job.canceled(c.scope))
	case elapsed >= lateAfter && c.scope.Err() != nil:
		h.MarkLate()
		if f := c.overdue(); f != nil {
			c.job.node.Failures.Add(f)
		}
		if c.outcome != nil && c.outcome.counted {
			c.job.recordFailed(c.scope, c.outcome, rpcerr.DeadlineExceeded, elapsed)
		}
	}
}
