package engine

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// A call that waits for a route also retries without a change of offers, because a node may have become
// reachable. It uses exponential backoff with jitter, within these limits.
const (
	minBackoff = 250 * time.Millisecond
	maxBackoff = 2 * time.Second
)

// waitForRoute is like tryTargets, but waits for a node that can run the command until ctx is done.
func (eng *Engine) waitForRoute(ctx context.Context, call *callState, q query) (codec.Value, error) {
	v, err := eng.tryTargets(ctx, call, &q)
	if !isMissingRoute(err) {
		return v, err
	}
	cmd := call.command()
	waiting, cancel := withResponseMargin(ctx)
	defer cancel()
	var draining <-chan struct{} // nil if the call cannot wait on another node
	if call.job.movable() {
		draining = eng.node.Entered(nodestate.DrainAnnounced)
	}
	waiters, backoff := &eng.cluster.Routes.Waiters, minBackoff
	anyNode := q.node != "" || eng.offers.IsBuiltin(q.Function)
	waiters.Add(q.Function, anyNode)
	defer waiters.Remove(q.Function, anyNode)
	for {
		change := waiters.Next(q.Function) // subscribe first, so that no change is missed
		if v, err = eng.tryTargets(ctx, call, &q); !isMissingRoute(err) {
			return v, err
		}
		missing := rpcerr.From(err).At(cmd.Name, cmd.Function, "")
		if !call.job.beginWait(missing) {
			return codec.Value{}, waitError(waiting, missing)
		}
		// Poll only if a node is unreachable or itself reported the function missing: it may register it
		// again before others see a change. In all other cases, change fires.
		var retry <-chan time.Time
		var timer *time.Timer
		if missing.Code == rpcerr.Unavailable || missing.Details[wire.DetailHop] != nil {
			timer = time.NewTimer(backoff/2 + rand.N(backoff))
			retry = timer.C
		}
		select {
		case <-change:
		case <-retry:
			backoff = min(2*backoff, maxBackoff)
		case <-waiting.Done():
		case <-draining:
		}
		if timer != nil {
			timer.Stop()
		}
		// The order matters. On timeout endWait is skipped, so the job keeps missing for a concurrent
		// Interrupt. Otherwise endWait stops the call if the caller was already told that it did not start.
		if waiting.Err() != nil || !call.job.endWait(missing) {
			return codec.Value{}, waitError(waiting, missing)
		}
		if draining != nil && eng.node.Reached(nodestate.DrainAnnounced) {
			return codec.Value{}, rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo,
				"node started draining while the call was waiting for a provider; retry on another node")
		}
	}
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
