package dispatch

import "github.com/mpreg/mpreg/internal/rpcerr"

// This file decides which tasks wait when their function is at its concurrency limit. They wait on the coordinator, in
// the function's fan-out queue; see [job.FanOutQueues]. That queue exists from the first rejection until no call waits.
// A task that leaves the queue has a turn: it may be dispatched, and passes the turn on when it ends.
//
// The fan-out queue is distinct from the function's own queue, in which calls wait for a slot on the provider.

// usesQueue reports whether the task is of a kind that waits in the fan-out queue instead of failing. Most calls of a
// fan-out wait, because one failure would waste the work of all the others.
func (t *Task) usesQueue() bool {
	j := t.request.job
	switch {
	case t.spec.Graph == nil: // a single call
		return false
	case j.Origin.Nested() && j.Request.Nesting.MayInclude(t.spec.Command.Function):
		// The call may be recursive. Its callers would then hold the very slots that it waits for.
		return false
	case t.spec.Element:
		// An element of a list waits even if it is optional. A shard waits only if the request cannot do without it.
		overList := j.Plan.Steps[t.spec.Index].List != nil
		return overList || t.spec.Command.Optional() == nil
	}
	return j.IsWide(t.spec.Command.Function) // many commands of one function amount to a fan-out
}

// mustAwaitTurn reports whether the dispatch of a graph's command would overtake calls that wait in the fan-out queue.
func (t *Task) mustAwaitTurn() bool {
	alreadySent := t.inherited != nil // as a follower in a chain
	if t.hasTurn || alreadySent {
		return false
	}
	queues := &t.request.dispatcher.fanOuts
	return queues.Any() && t.usesQueue() && queues.Has(t.request.job, t.spec.Command)
}

// joinsQueue reports whether the task waits in the fan-out queue after its latest rejection. Only a rejection by the
// function's concurrency limit qualifies.
//
// If the function has no queue of its own, its owner has asked for calls to fail instead of waiting. Separate commands
// and nested requests respect that. The elements of a fan-out that is not nested wait regardless.
func (t *Task) joinsQueue() bool {
	e := rpcerr.From(t.previousErr)
	if t.spec.Element && !t.request.job.Origin.Nested() {
		return e.Limit() == rpcerr.LimitMaxConcurrent && t.usesQueue()
	}
	// NamesQueue means that the concurrency limit rejected the call, and the function has a queue of its own.
	return rpcerr.NamesQueue(e.Details) && t.usesQueue()
}

// awaitTurn waits in the function's fan-out queue, and then begins a new dispatch. rejected means that a provider has
// just rejected the task, as opposed to the task lining up behind others before it was sent.
func (t *Task) awaitTurn(rejected bool) step {
	j := t.request.job
	t.hasTurn = false
	if err := t.request.dispatcher.fanOuts.Wait(t.ctx, j, t.spec.Command, rejected); err != nil {
		return t.fail(rpcerr.AfterAttempt(t.previousErr, err))
	}
	t.hasTurn = true
	return stepPrepare
}

// passTurn gives the turn of a task that has ended to a call that waits in the fan-out queue.
func (t *Task) passTurn() {
	queues := &t.request.dispatcher.fanOuts
	if t.hasTurn && queues.Any() && t.usesQueue() {
		queues.Done(t.request.job, t.spec.Command)
	}
}
