package dispatch

import (
	"fmt"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// usesLine reports whether the task waits in its function's line if that is full; see [job.Lines]. The calls of a fan-out do,
// because failing would waste the others. A missing shard does not if the request can do without it, and a nested request never
// does: it may hold the very slots that it needs.
func (t *Task) usesLine() bool {
	j := t.request.job
	switch {
	case j.Origin.Nested():
		return false
	case t.spec.Element:
		return j.Plan.Steps[t.spec.Index].List != nil || !t.spec.Optional
	}
	return j.IsWide(t.spec.Command.Function)
}

// mustAwaitTurn reports whether the dispatch of a graph's command would overtake calls that wait in line.
func (t *Task) mustAwaitTurn() bool {
	lines := &t.request.job.Lines
	return !t.hasTurn && lines.Any() && t.inherited == nil && t.usesLine() && lines.Has(t.spec.Command)
}

// joinsLine reports whether the task waits in line after its latest rejection. Separate commands do not wait for other
// requests if their function has no queue.
func (t *Task) joinsLine() bool {
	e := rpcerr.From(t.previous)
	hasQueue := fmt.Sprint(e.Details["queued"]) != "0" // the number's type depends on the codec
	return e.Limit() == rpcerr.LimitMaxConcurrent && t.usesLine() && (t.spec.Element || hasQueue)
}

// awaitTurn waits in the function's line.
func (t *Task) awaitTurn(rejected bool) step {
	j := t.request.job
	t.hasTurn = false
	if err := j.Lines.Wait(t.ctx, j, t.spec.Command, rejected); err != nil {
		return t.fail(rpcerr.AfterAttempt(t.previous, err))
	}
	t.hasTurn = true
	return stepPrepare
}

// passTurn lets another call take the place of a task that has ended.
func (t *Task) passTurn() {
	if j := t.request.job; t.hasTurn && j.Lines.Any() && t.usesLine() {
		j.Lines.Done(j, t.spec.Command)
	}
}
