package engine

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// A call that waits for a route also retries without a change of offers, because a node may have become
// reachable. It uses exponential backoff with jitter, within these limits.
const (
	minBackoff = 250 * time.Millisecond
	maxBackoff = 2 * time.Second
)

// A routeWaiter is the state of a command that waits for a node that can run it.
type routeWaiter struct {
	ctx      context.Context // ends in time for a response
	cancel   context.CancelFunc
	waiters  *route.Waiters
	function string
	anyNode  bool
	change   <-chan struct{}
	draining <-chan struct{} // nil if the call cannot wait on another node
	backoff  time.Duration
}

// awaitRoute waits until it is worth routing the command again.
func (t *task) awaitRoute() step {
	if t.waiter == nil { // a route may have appeared before the subscription, so do not wait yet
		t.waiter = t.newRouteWaiter()
	} else if err := t.waiter.wait(t.call, t.history.failure); err != nil {
		return t.dispatchFailed(err)
	}
	t.waiter.change, t.history = t.waiter.waiters.Next(t.waiter.function), history{}
	return stepRoute
}

func (t *task) newRouteWaiter() *routeWaiter {
	eng, q := t.exec.engine, &t.call.query
	w := &routeWaiter{
		waiters: &eng.cluster.Routes.Waiters, function: q.Function, backoff: minBackoff,
		anyNode: q.node != "" || eng.offers.IsBuiltin(q.Function),
	}
	w.ctx, w.cancel = withResponseMargin(t.ctx)
	if t.exec.movable() {
		w.draining = eng.node.Entered(nodestate.DrainAnnounced)
	}
	w.waiters.Add(w.function, w.anyNode)
	return w
}

// close ends the subscription. w may be nil.
func (w *routeWaiter) close() {
	if w != nil {
		w.waiters.Remove(w.function, w.anyNode)
		w.cancel()
	}
}

// wait blocks until the routes change or a retry is due. err says why there was no route. An error ends the call.
func (w *routeWaiter) wait(call *callState, err error) error {
	cmd, j := call.command(), call.job
	missing := rpcerr.From(err).At(cmd.Name, cmd.Function, "")
	// Other elements of a fan-out may have run, so the job must not report its command as not executed.
	if !call.outcome.isElement() && !j.beginWait(missing) {
		return waitError(w.ctx, missing)
	}
	// Poll only if a node is unreachable or itself reported the function missing: it may register it
	// again before others see a change. In all other cases, change fires.
	var retry <-chan time.Time
	if missing.Code == rpcerr.Unavailable || missing.Details[rpcerr.DetailHop] != nil {
		timer := time.NewTimer(w.backoff/2 + rand.N(w.backoff))
		defer timer.Stop()
		retry = timer.C
	}
	select {
	case <-w.change:
	case <-retry:
		w.backoff = min(2*w.backoff, maxBackoff)
	case <-w.ctx.Done():
	case <-w.draining:
	}
	// The order matters. On timeout endWait is skipped, so the job keeps missing for a concurrent
	// Interrupt. Otherwise endWait stops the call if the caller was already told that it did not start.
	if w.ctx.Err() != nil || !j.endWait(missing) {
		return waitError(w.ctx, missing)
	}
	if w.draining != nil && j.node.Reached(nodestate.DrainAnnounced) {
		return rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo,
			"node started draining while the call was waiting for a provider; retry on another node")
	}
	return nil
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

// isMissingRoute reports whether a call did not start for lack of a node that may still appear.
func isMissingRoute(err error) bool {
	if err == nil {
		return false
	}
	e := rpcerr.From(err)
	return e.Executed == rpcerr.ExecutedNo && (e.Code == rpcerr.NotFound || e.Code == rpcerr.Unavailable) &&
		e.Details[detailLostResult] == nil
}

// waitError returns the error of a command whose context was done while it waited for a route. missing
// says why there was none.
func waitError(ctx context.Context, missing *rpcerr.Error) *rpcerr.Error {
	e := rpcerr.FromContext(ctx, rpcerr.ExecutedNo)
	if rpcerr.HasCause(ctx) {
		e.Message += "; the call was waiting for a provider: " + missing.Message
	} else {
		e.Message = "gave up waiting for a provider: " + missing.Message
	}
	e.Command, e.Function, e.Details = missing.Command, missing.Function, missing.Details
	return e
}
