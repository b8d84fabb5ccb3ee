package dispatch

import "github.com/mpreg/mpreg/internal/rpcerr"

// usesQueue reports whether the task waits in its function's fan-out queue if that is full; see [job.FanOutQueues]. The calls of a fan-out do,
// because failing would waste the others. A missing shard does not if the request can do without it, nor does a call whose
// callers may hold the very slots that it needs.
func (t *Task) usesQueue() bool {
	j := t.request.job
	switch {
	case t.spec.Graph == nil:
		return false
	case j.Origin.Nested() && j.Request.Nesting.MayInclude(t.spec.Command.Function):
		return false
	case t.spec.Element:
		return j.Plan.Steps[t.spec.Index].List != nil || !t.spec.Optional
	}
	return j.IsWide(t.spec.Command.Function)
}

// mustAwaitTurn reports whether the dispatch of a graph's command would overtake calls that wait in the fan-out queue.
func (t *Task) mustAwaitTurn() bool {
	j := t.request.job
	return !t.hasTurn && t.request.dispatcher.fanOuts.Any() && t.inherited == nil && t.usesQueue() && t.request.dispatcher.fanOuts.Has(j, t.spec.Command)
}

// joinsQueue reports whether the task waits in the fan-out queue after its latest rejection. Separate commands and nested
// requests do not wait for other requests if their function has no queue.
func (t *Task) joinsQueue() bool {
	e := rpcerr.From(t.previous)
	if t.spec.Element && !t.request.job.Origin.Nested() {
		return e.Limit() == rpcerr.LimitMaxConcurrent && t.usesQueue()
	}
	return rpcerr.NamesQueue(e.Details) && t.usesQueue()
}

// awaitTurn waits in the function's fan-out queue.
func (t *Task) awaitTurn(rejected bool) step {
	j := t.request.job
	t.hasTurn = false
	if err := t.request.dispatcher.fanOuts.Wait(t.ctx, j, t.spec.Command, rejected); err != nil {
		return t.fail(rpcerr.AfterAttempt(t.previous, err))
	}
	t.hasTurn = true
	return stepPrepare
}

// passTurn lets another call take the place of a task that has ended.
func (t *Task) passTurn() {
	if j := t.request.job; t.hasTurn && t.request.dispatcher.fanOuts.Any() && t.usesQueue() {
		t.request.dispatcher.fanOuts.Done(j, t.spec.Command)
	}
}
