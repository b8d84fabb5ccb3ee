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

// This file handles a dispatch that has no target. The task either fails, or waits for a provider and is routed again.
// It gathers the reasons to wait in a [balancer.Outlook], and [balancer.Waiter.Cause] applies their time limits:
//
//   - The catalogs (function lists) of some nodes have not arrived yet.
//   - The caller has asked to wait for a route.
//   - A supervised worker that provides the function is restarting.
//   - The key of a sharded call is about to get a new owner.
//
// Only the coordinator waits. A node that got a forwarded call fails it, so that the coordinator can try other nodes.

var errCatalogsPending error = rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo,
	"this node has not yet received the function lists of all members")

// noTarget handles err, the error of a lookup that found no target. catalogVersion was read before the lookup.
func (t *Task) noTarget(err error, catalogVersion uint64) step {
	members := t.request.dispatcher.Cluster
	if t.call.isCoordinator() {
		joining := err == cluster.ErrNotJoined //nolint:errorlint // the picker does not wrap it
		outlook := balancer.Outlook{Catalogs: joining || members.Readiness.ExpectsCatalogs()}
		if t.waiter.Cause(outlook) == balancer.ForCatalogs {
			return t.waitForProvider(balancer.ForCatalogs)
		}
		if members.Readiness.CatalogVersion() != catalogVersion { // a catalog has arrived since the lookup began
			return stepRoute
		}
	}
	if t.history.failure != nil {
		return t.outOfTargets(t.history.failure, true)
	}
	// A denial takes precedence over err, so that an unauthorized caller cannot learn whether the function exists.
	return t.outOfTargets(cmp.Or(t.call.AuthorizeEntry(nil), err), true)
}

// outOfTargets waits for a provider if there is a cause, and otherwise fails the dispatch with err.
//
// mayRetry means that a further attempt is allowed, and only a target is missing. Only then does the command wait for a
// restarting worker. An optional command does not wait for a restart, because its request can do without it. Neither
// rule limits a wait for a route that the caller has asked for.
func (t *Task) outOfTargets(err error, mayRetry bool) step {
	picker := t.request.dispatcher.Picker
	q := &t.call.query
	err = picker.ExplainRestart(q, err)
	// Unserved means that the call did not start for lack of a provider, which may still appear.
	unserved := func() bool { return verdict.Of(err).IsUnserved() }
	// A follower of a lost chain may have run, but it would wait here if its leader had been sent alone.
	mayWait := !t.ranBefore() || (!t.spec.Rerun && t.previousErr == errChainLost) //nolint:errorlint // it is never wrapped
	outlook := balancer.Outlook{
		Requested: t.request.job.Request.WaitForRoute && mayWait && unserved(),
		Owner:     q.Owned() && (t.history.targetGone() || unserved()),
	}
	if mayRetry && rpcerr.IsRestarting(err) && t.spec.Command.Optional() == nil {
		outlook.Exited = picker.RestartingSince(q)
		if outlook.Exited.IsZero() && t.history.wantsAttempt() {
			// A response has reported the restart before the node's catalog did, so the exit must be recent.
			outlook.Exited = time.Now()
		}
	}
	if cause := t.waiter.Cause(outlook); cause != balancer.NoCause && t.call.isCoordinator() {
		t.history.failure = err
		return t.waitForProvider(cause)
	}
	return t.dispatchFailed(t.call.nameReplacement(err))
}

func (t *Task) waitForProvider(cause balancer.Cause) step {
	t.cause = cause
	return t.waitFor(noProvider)
}

// awaitProvider waits until it is worth routing the command again. The first call only subscribes to changes and does
// not block, because a provider may have appeared between the lookup and the subscription.
//
// Afterwards the nodes that were already tried are allowed again. The exception is a wait for catalogs, which polls so
// often that it would keep calling those nodes.
func (t *Task) awaitProvider() step {
	if t.waiter == nil {
		t.waiter = t.request.dispatcher.Picker.NewWaiter(t.ctx, &t.call.query, &t.request.job.Waits)
	} else if err := t.waitOnce(); err != nil {
		if t.history.failure == nil {
			err = cmp.Or(t.call.AuthorizeEntry(nil), err) // a denial takes precedence, as in noTarget
		}
		return t.dispatchFailed(rpcerr.AfterAttempt(t.history.failure, err))
	}
	if t.cause != balancer.ForCatalogs {
		t.history.reopen()
	}
	return stepRoute
}

// waitOnce blocks until the providers may have changed. It returns an error if the command must not go on.
//
// If the command has certainly not run, the wait is recorded in the request's [job.Gate]. A caller that gives up
// meanwhile is then notified that the command was not executed, and why.
func (t *Task) waitOnce() error {
	j := t.request.job
	cmd := t.spec.Command
	reason := t.history.failure
	if t.cause == balancer.ForCatalogs {
		reason = rpcerr.AfterAttempt(reason, errCatalogsPending)
	}
	// A drain of this node ends a long wait if the caller could wait on another node instead.
	var draining <-chan struct{}
	briefWait := t.cause == balancer.ForCatalogs || t.cause == balancer.ForOwner
	callerCanMove := j.IsSingle() && !j.Origin.Nested()
	if !briefWait && callerCanMove {
		draining = j.Node.Entered(nodestate.DrainAnnounced)
	}
	missing := rpcerr.From(reason).At(cmd.Name, cmd.Function, "")
	ctx := t.waiter.Context()
	unstarted := !t.spec.Element && !t.ranBefore() && missing.Executed == rpcerr.ExecutedNo
	if unstarted {
		if open := j.Gate.BeginWait(missing); !open {
			return job.WaitError(ctx, missing)
		}
	}
	t.waiter.Wait(t.cause, missing, draining)
	if ctx.Err() != nil {
		// EndWait is skipped here, so that the gate keeps missing for a concurrent Close.
		unrequested := t.cause == balancer.ForRestart || t.cause == balancer.ForOwner
		timeToRespond := t.ctx.Err() == nil // the waiter's context expires shortly before the task's
		if unrequested && timeToRespond {
			return missing // the caller has not asked to wait, so it gets the reason instead of a timeout
		}
		return job.WaitError(ctx, missing)
	}
	if open := j.Gate.EndWait(missing); !open { // the caller was already notified that the command did not start
		return job.WaitError(ctx, missing)
	}
	if draining != nil && j.Node.Reached(nodestate.DrainAnnounced) {
		return rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo,
			"node started draining while the call was waiting for a provider; retry on another node")
	}
	return nil
}
