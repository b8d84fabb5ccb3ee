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
	// minBackoff and maxBackoff limit the exponential backoff of a call that waits for a route. Such a call may retry
	// even though no offer has changed, because a node may have become reachable, or a restart may have ended.
	minBackoff = 250 * time.Millisecond
	maxBackoff = 2 * time.Second

	// maxRestartWait is how long after the exit of a supervised worker calls wait for its successor. Later calls fail
	// at once, unless they ask to wait for a route, so that a crash loop does not fill the nodes with waiting calls. If
	// further workers exit meanwhile, one call waits at most twice as long.
	maxRestartWait = 10 * time.Second

	// maxOwnerWait is how long a call waits for a new owner after its key's owner has stopped serving. If the routing
	// table shows none by then, the call fails.
	maxOwnerWait = 2 * time.Second

	// responseMargin is how long before its deadline a call stops waiting, capped at a tenth of the
	// remaining time. The caller has the same deadline, and would otherwise time out just before learning
	// that the call did not start, and why.
	responseMargin = 20 * time.Millisecond
)

// An Outlook lists the reasons to wait for a provider that is missing now.
type Outlook struct {
	Catalogs  bool      // the catalog (function list) of some node is still expected
	Requested bool      // the caller has asked to wait
	Owner     bool      // the owner of the call's key has stopped serving the function
	Exited    time.Time // the latest exit of a restarting worker that could run the call, or zero
}

// A Cause is why a command waits.
type Cause uint8

// The causes. If several apply, the first counts.
const (
	NoCause     Cause = iota // the command does not wait
	ForCatalogs              // a catalog is expected; [cluster.CatalogPoll] limits the wait
	ForRoute                 // the caller has asked to wait; only its deadline limits the wait
	ForRestart               // a worker is restarting; see maxRestartWait
	ForOwner                 // the key is about to get a new owner; see maxOwnerWait
)

// A Waiter is the state of a command that waits for a provider. The command loops: it looks for a target, asks Cause
// whether to wait, and calls Wait. The cause may change between rounds, and the time waited counts across all causes.
type Waiter struct {
	routes   *route.Waiters
	function string
	anyNode  bool            // a node could serve the call without listing the function
	change   <-chan struct{} // signals the next change of the function's providers

	waits   *job.Waits
	ctx     context.Context // expires shortly before the command's deadline; see responseMargin
	cancel  context.CancelFunc
	started time.Time
	backoff time.Duration
}

// Cause returns why a command should wait, or NoCause. w is nil if the command has not waited yet.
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
	case w.mayAwaitRestart(o.Exited, waited):
		return ForRestart
	case o.Owner && waited < maxOwnerWait:
		return ForOwner
	}
	return NoCause
}

// mayAwaitRestart reports whether a command may still wait for the successor of a worker that has exited. w may be nil.
func (w *Waiter) mayAwaitRestart(exited time.Time, waited time.Duration) bool {
	recentExit := time.Since(exited) < maxRestartWait
	if !recentExit || waited >= 2*maxRestartWait {
		return false
	}
	return w == nil || w.ctx.Err() == nil
}

// NewWaiter subscribes to changes of the providers for q. The caller must look for a target again before the first
// Wait, because a change before the subscription is not signaled. The caller must also call Close.
func (p *Picker) NewWaiter(ctx context.Context, q *Query, waits *job.Waits) *Waiter {
	w := &Waiter{routes: &p.cluster.Routes.Waiters, function: q.Function, waits: waits, started: time.Now(), backoff: minBackoff}
	w.anyNode = q.node != "" || p.offers.IsBuiltin(q.Function)
	w.ctx, w.cancel = withResponseMargin(ctx)
	w.routes.Add(w.function, w.anyNode)
	w.change = w.routes.Next(w.function)
	return w
}

// Context returns the context of the wait, which ends shortly before the command's deadline.
func (w *Waiter) Context() context.Context { return w.ctx }

// Wait blocks until the offers have changed since the previous wait, a retry is due, stop is closed or the context is
// done. missing is the error that explains why there is no provider. Both missing and stop may be nil.
func (w *Waiter) Wait(cause Cause, missing *rpcerr.Error, stop <-chan struct{}) {
	until := job.Until{Event: w.change, Stop: stop}
	switch {
	case cause != ForRoute, missing == nil:
		// These waits can end without a change of offers, for example at their time limit, so they poll.
		until.Poll, _ = cluster.CatalogPoll(time.Since(w.started))
	case missing.Code == rpcerr.Unavailable && !missing.LacksProvider(), missing.Details[rpcerr.DetailHop] != nil:
		// A node is unreachable, or has itself reported the function as missing. Either can pass without a change in
		// this node's routing table, so poll with jittered backoff. For any other error, only a change of offers helps.
		until.Poll = w.backoff/2 + rand.N(w.backoff)
	}
	polled := w.waits.Wait(w.ctx, until)
	if polled && cause == ForRoute {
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
