package balancer

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// A call that waits for a route also retries without a change of offers, because a node may have become
// reachable. It uses exponential backoff with jitter, within these limits.
const (
	minBackoff = 250 * time.Millisecond
	maxBackoff = 2 * time.Second
)

// A Waiter is the state of a command that waits for a node that can run it.
type Waiter struct {
	watch      watch
	started    time.Time
	mayHaveRun bool
	draining   <-chan struct{} // nil if the call cannot wait on another node
	backoff    time.Duration
}

// NewWaiter subscribes to the providers for q. mayHaveRun says that the command was dispatched before, or that it is
// one call of a fan-out. The caller must try Pick again before its first Wait, and must call Close.
func NewWaiter(ctx context.Context, j *job.Job, q *Query, mayHaveRun bool) *Waiter {
	anyNode := q.node != "" || j.Offers.IsBuiltin(q.Function)
	w := &Waiter{watch: newWatch(ctx, j, q.Function, anyNode), started: time.Now(), mayHaveRun: mayHaveRun, backoff: minBackoff}
	if j.IsSingle() && !j.Origin.Nested() { // its caller could wait on another node instead
		w.draining = j.Node.Entered(nodestate.DrainAnnounced)
	}
	return w
}

// Wait blocks until the routes change or a retry is due. missing says why there was no route. An error ends the call.
func (w *Waiter) Wait(missing *rpcerr.Error) error {
	// Poll only if a node is unreachable or itself reported the function missing: it may register it
	// again before others see a change. In all other cases, the watch sees one.
	var poll time.Duration
	if missing.Code == rpcerr.Unavailable || missing.Details[rpcerr.DetailHop] != nil {
		poll = w.backoff/2 + rand.N(w.backoff)
	}
	polled, err := w.wait(missing, poll, w.draining)
	if err != nil {
		return err
	}
	if polled {
		w.backoff = min(2*w.backoff, maxBackoff)
	}
	return w.checkDraining()
}

// checkDraining returns an error if the call should wait on another node instead.
func (w *Waiter) checkDraining() error {
	if w.draining != nil && w.watch.job.Node.Reached(nodestate.DrainAnnounced) {
		return rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo,
			"node started draining while the call was waiting for a provider; retry on another node")
	}
	return nil
}

// MayAwaitCatalogs reports whether the command has time left to wait for catalogs. w may be nil.
func (w *Waiter) MayAwaitCatalogs() bool {
	if w == nil {
		return true
	}
	_, timedOut := cluster.CatalogPoll(time.Since(w.started))
	return !timedOut
}

// WaitForCatalogs is like Wait, but returns when it is time to check again whether a catalog is expected.
func (w *Waiter) WaitForCatalogs(missing *rpcerr.Error) error {
	poll, _ := cluster.CatalogPoll(time.Since(w.started))
	_, err := w.wait(missing, poll, nil)
	return err
}

// wait adds the request's gate to watch.wait. A caller that gives up meanwhile is told that the command was not executed,
// unless that may be wrong.
func (w *Waiter) wait(missing *rpcerr.Error, poll time.Duration, stop <-chan struct{}) (polled bool, _ error) {
	ctx, gate := w.watch.ctx, &w.watch.job.Gate
	if !w.mayHaveRun && missing.Executed == rpcerr.ExecutedNo && !gate.BeginWait(missing) {
		return false, job.WaitError(ctx, missing)
	}
	polled = w.watch.wait(poll, stop)
	// The order matters. On timeout EndWait is skipped, so the gate keeps missing for a concurrent
	// Close. Otherwise EndWait stops the call if the caller was already told that it did not start.
	if ctx.Err() != nil || !gate.EndWait(missing) {
		return false, job.WaitError(ctx, missing)
	}
	return polled, nil
}

// Close ends the subscription. w may be nil.
func (w *Waiter) Close() {
	if w != nil {
		w.watch.close()
	}
}

// A watch follows the providers of a function.
type watch struct {
	job      *job.Job
	ctx      context.Context // ends in time for a response
	cancel   context.CancelFunc
	function string
	anyNode  bool
	change   <-chan struct{}
}

// newWatch subscribes to the offers of a function. Set anyNode if a node could serve the call without listing the
// function. The caller must look at the routes again before its first wait, and must call close.
func newWatch(ctx context.Context, j *job.Job, function string, anyNode bool) watch {
	w := watch{job: j, function: function, anyNode: anyNode}
	w.ctx, w.cancel = withResponseMargin(ctx)
	j.Cluster.Routes.Waiters.Add(function, anyNode)
	w.change = j.Cluster.Routes.Waiters.Next(function)
	return w
}

// wait blocks until the offers have changed since the previous call, stop is closed or the context is done. If poll
// is not 0, it waits no longer than that, and reports whether that time has passed.
func (w *watch) wait(poll time.Duration, stop <-chan struct{}) (polled bool) {
	polled = w.job.Waits.Wait(w.ctx, job.Until{Event: w.change, Stop: stop, Poll: poll})
	w.change = w.job.Cluster.Routes.Waiters.Next(w.function) // before the next lookup, so that no change is missed
	return polled
}

func (w *watch) close() {
	w.job.Cluster.Routes.Waiters.Remove(w.function, w.anyNode)
	w.cancel()
}

// responseMargin is how long before its deadline a call stops waiting, capped at a tenth of the
// remaining time. The caller has the same deadline, and would otherwise time out just before learning
// that the call did not start, and why.
const responseMargin = 20 * time.Millisecond

// withResponseMargin returns a context that expires early enough for a response to reach the caller.
func withResponseMargin(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return ctx, func() {}
	}
	return context.WithDeadline(ctx, deadline.Add(-min(responseMargin, time.Until(deadline)/10)))
}
