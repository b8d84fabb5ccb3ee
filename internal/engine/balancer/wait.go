package balancer

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

const (
	// A call that waits also retries without a change of offers, because a node may have become reachable, or a restart may
	// have ended. It uses exponential backoff with jitter, within these limits.
	minBackoff = 250 * time.Millisecond
	maxBackoff = 2 * time.Second

	// maxRestartWait is how long after the exit of a supervised worker calls wait for its successor. Later calls fail at
	// once, so that a crash loop does not fill the nodes with waiting calls. If further workers exit meanwhile, one call
	// waits at most twice as long.
	maxRestartWait = 10 * time.Second

	// maxOwnerWait is how long a call waits for the news that its key has another owner, which takes well under a second.
	maxOwnerWait = 2 * time.Second

	// responseMargin is how long before its deadline a call stops waiting, capped at a tenth of the
	// remaining time. The caller has the same deadline, and would otherwise time out just before learning
	// that the call did not start, and why.
	responseMargin = 20 * time.Millisecond
)

// An Outlook is what speaks for waiting when a provider is missing.
type Outlook struct {
	Catalogs  bool      // the functions of some node are on their way
	Requested bool      // the caller has asked to wait
	Owner     bool      // the owner of its key no longer serves it
	Exited    time.Time // the latest exit of a restarting worker that would do, or zero
}

// A Cause is why a command waits.
type Cause uint8

// The causes, by precedence.
const (
	NoCause Cause = iota
	ForCatalogs
	ForRoute
	ForRestart
	ForOwner
)

// A Waiter is the state of a command that waits for a provider, for whatever cause.
type Waiter struct {
	routes   *route.Waiters
	function string
	anyNode  bool
	change   <-chan struct{}

	waits   *job.Waits
	ctx     context.Context // ends in time for a response
	cancel  context.CancelFunc
	started time.Time
	backoff time.Duration
}

// Cause returns why a command should wait, or wait further. w may be nil.
func (w *Waiter) Cause(o Outlook) Cause {
	var waited time.Duration
	if w != nil {
		waited = time.Since(w.started)
	}
	_, catalogsOverdue := cluster.CatalogPoll(waited)
	switch {
	case o.Catalogs && !catalogsOverdue:
		return ForCatalogs
	case o.Requested:
		return ForRoute
	case time.Since(o.Exited) < maxRestartWait && waited < 2*maxRestartWait && (w == nil || w.ctx.Err() == nil):
		return ForRestart
	case o.Owner && waited < maxOwnerWait:
		return ForOwner
	}
	return NoCause
}

// NewWaiter subscribes to the providers for q. The caller must look at the routes again before its first wait, and must call Close.
func (p *Picker) NewWaiter(ctx context.Context, q *Query, waits *job.Waits) *Waiter {
	w := &Waiter{routes: &p.cluster.Routes.Waiters, function: q.Function, waits: waits, started: time.Now(), backoff: minBackoff}
	w.anyNode = q.node != "" || p.offers.IsBuiltin(q.Function) // a node could serve the call without listing the function
	w.ctx, w.cancel = withResponseMargin(ctx)
	w.routes.Add(w.function, w.anyNode)
	w.change = w.routes.Next(w.function)
	return w
}

// Context returns the context of the wait, which ends shortly before the command's deadline.
func (w *Waiter) Context() context.Context { return w.ctx }

// Wait blocks until the offers have changed since the previous wait, a retry is due, stop is closed or the context is done.
// missing says why there is no provider. It and stop may be nil.
func (w *Waiter) Wait(cause Cause, missing *rpcerr.Error, stop <-chan struct{}) {
	until := job.Until{Event: w.change, Stop: stop}
	switch {
	case cause != ForRoute, missing == nil:
		until.Poll, _ = cluster.CatalogPoll(time.Since(w.started))
	case missing.Code == rpcerr.Unavailable, missing.Details[rpcerr.DetailHop] != nil:
		// A node is unreachable, or itself reported the function missing: it may register it again before others see a change.
		until.Poll = w.backoff/2 + rand.N(w.backoff)
	}
	if w.waits.Wait(w.ctx, until) && cause == ForRoute {
		w.backoff = min(2*w.backoff, maxBackoff)
	}
	w.change = w.routes.Next(w.function) // before the next lookup, so that no change is missed
}

// Close ends the subscription. w may be nil.
func (w *Waiter) Close() {
	if w != nil {
		w.routes.Remove(w.function, w.anyNode)
		w.cancel()
	}
}

// withResponseMargin returns a context that expires early enough for a response to reach the caller.
func withResponseMargin(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return ctx, func() {}
	}
	return context.WithDeadline(ctx, deadline.Add(-min(responseMargin, time.Until(deadline)/10)))
}
