package dispatch

import (
	"cmp"
	"time"

	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/engine/balancer"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/rpcerr/verdict"
)

var errCatalogsPending error = rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo,
	"this node has not yet received the function lists of all members")

// noTarget handles routing's error. known is the catalog version from before the lookup.
func (t *Task) noTarget(err error, known uint64) step {
	members := t.request.dispatcher.Cluster
	joining := err == cluster.ErrNotJoined //nolint:errorlint // the picker does not wrap it
	switch {
	case t.call.query.Hops > 0: // the coordinator tries other nodes
	case t.waiter.Cause(balancer.Outlook{Catalogs: joining || members.Readiness.ExpectsCatalogs()}) == balancer.ForCatalogs:
		return t.waitForProvider(balancer.ForCatalogs)
	case members.Readiness.CatalogVersion() != known:
		return stepRoute
	}
	if t.history.failure != nil {
		return t.outOfTargets(t.history.failure, true)
	}
	return t.outOfTargets(cmp.Or(t.call.AuthorizeEntry(nil), err), true) // do not reveal whether the function exists
}

// outOfTargets waits for a provider if there is a cause, and otherwise fails the dispatch with err. Only the node that the
// caller contacted waits. mayRetry says that a further attempt is allowed. A request that can do without the command does not wait
// for a worker.
func (t *Task) outOfTargets(err error, mayRetry bool) step {
	picker, q := t.request.dispatcher.Picker, &t.call.query
	err = picker.ExplainRestart(q, err)
	outlook := balancer.Outlook{Requested: t.request.job.Request.WaitForRoute && !t.ranBefore() && verdict.Of(err).IsUnserved()}
	outlook.Owner = q.Owned() && (t.history.targetGone() || verdict.Of(err).IsUnserved())
	if mayRetry && rpcerr.IsRestarting(err) && !t.spec.Optional {
		outlook.Exited = picker.RestartingSince(q)
		if outlook.Exited.IsZero() && t.history.wantsAttempt() { // a response has overtaken the catalog of its node
			outlook.Exited = time.Now()
		}
	}
	if cause := t.waiter.Cause(outlook); cause != balancer.NoCause && q.Hops == 0 {
		t.history.failure = err
		return t.waitForProvider(cause)
	}
	return t.dispatchFailed(t.call.nameReplacement(err))
}

func (t *Task) waitForProvider(cause balancer.Cause) step {
	t.cause = cause
	return t.waitFor(noProvider)
}

// awaitProvider waits until it is worth routing the command again. The first time it only subscribes, because a provider may have
// appeared since the lookup. The nodes that were tried stay excluded only while catalogs are awaited, which are polled often.
func (t *Task) awaitProvider() step {
	if t.waiter == nil {
		t.waiter = t.request.dispatcher.Picker.NewWaiter(t.ctx, &t.call.query, &t.request.job.Waits)
	} else if err := t.waitOnce(); err != nil {
		if t.history.failure == nil {
			err = cmp.Or(t.call.AuthorizeEntry(nil), err)
		}
		return t.dispatchFailed(rpcerr.AfterAttempt(t.history.failure, err))
	}
	if t.cause != balancer.ForCatalogs {
		t.history.reopen()
	}
	return stepRoute
}

// waitOnce returns an error if the command must not go on. A caller that gives up meanwhile is told that the command was not
// executed, unless that may be wrong.
func (t *Task) waitOnce() error {
	j, cmd := t.request.job, t.spec.Command
	reason := t.history.failure
	var draining <-chan struct{}
	if t.cause == balancer.ForCatalogs {
		reason = rpcerr.AfterAttempt(reason, errCatalogsPending)
	} else if t.cause != balancer.ForOwner && j.IsSingle() && !j.Origin.Nested() { // its caller could wait on another node instead
		draining = j.Node.Entered(nodestate.DrainAnnounced)
	}
	missing := rpcerr.From(reason).At(cmd.Name, cmd.Function, "")
	ctx := t.waiter.Context()
	unstarted := !t.spec.Element && !t.ranBefore() && missing.Executed == rpcerr.ExecutedNo
	if unstarted && !j.Gate.BeginWait(missing) {
		return job.WaitError(ctx, missing)
	}
	t.waiter.Wait(t.cause, missing, draining)
	switch {
	case ctx.Err() != nil && t.ctx.Err() == nil && t.cause >= balancer.ForRestart:
		return missing // the caller has not asked to wait, so it learns why there is no provider
	case ctx.Err() != nil, !j.Gate.EndWait(missing):
		// The order matters. On timeout EndWait is skipped, so the gate keeps missing for a concurrent
		// Close. Otherwise EndWait stops the call if the caller was already told that it did not start.
		return job.WaitError(ctx, missing)
	case draining != nil && j.Node.Reached(nodestate.DrainAnnounced):
		return rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo,
			"node started draining while the call was waiting for a provider; retry on another node")
	}
	return nil
}
