package balancer

import (
	"context"
	"math/rand/v2"
	"time"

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
	watch    watch
	element  bool
	draining <-chan struct{} // nil if the call cannot wait on another node
	backoff  time.Duration
}

// NewWaiter subscribes to the providers for q. element says that the command is one call of a fan-out. The caller must
// try Pick again before its first Wait, and must call Close.
func NewWaiter(ctx context.Context, j *job.Job, q *Query, element bool) *Waiter {
	anyNode := q.node != "" || j.Offers.IsBuiltin(q.Function)
	w := &Waiter{watch: newWatch(ctx, j, q.Function, anyNode), element: element, backoff: minBackoff}
	if j.IsSingle() && !j.Origin.Nested() { // its caller could wait on another node instead
		w.draining = j.Node.Entered(nodestate.DrainAnnounced)
	}
	return w
}

// Wait blocks until the routes change or a retry is due. missing says why there was no route. An error ends the call.
func (w *Waiter) Wait(missing *rpcerr.Error) error {
	ctx, j := w.watch.ctx, w.watch.job
	// Other elements of a fan-out may have run, so the gate must not report its command as not executed.
	if !w.element && !j.Gate.BeginWait(missing) {
		return job.WaitError(ctx, missing)
	}
	// Poll only if a node is unreachable or itself reported the function missing: it may register it
	// again before others see a change. In all other cases, the watch sees one.
	var poll time.Duration
	if missing.Code == rpcerr.Unavailable || missing.Details[rpcerr.DetailHop] != nil {
		poll = w.backoff/2 + rand.N(w.backoff)
	}
	polled := w.watch.wait(poll, w.draining)
	if polled {
		w.backoff = min(2*w.backoff, maxBackoff)
	}
	// The order matters. On timeout EndWait is skipped, so the gate keeps missing for a concurrent
	// Close. Otherwise EndWait stops the call if the caller was already told that it did not start.
	if ctx.Err() != nil || !j.Gate.EndWait(missing) {
		return job.WaitError(ctx, missing)
	}
	if w.draining != nil && j.Node.Reached(nodestate.DrainAnnounced) {
		return rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo,
			"node started draining while the call was waiting for a provider; retry on another node")
	}
	return nil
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
