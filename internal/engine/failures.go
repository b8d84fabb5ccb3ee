package engine

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/tracing"
	"github.com/mpreg/mpreg/internal/wire"
)

// A command's error is counted once, after all retries, by the node that the caller sent it to. A node on which an
// attempt failed keeps the message too. Cancellations are not errors, and built-in functions are left out.
//
// Nothing in this file runs for a successful call. Readers get the result from activity.go.

// newFailure describes the failure of a command, but not yet its target.
func (j *job) newFailure(ctx context.Context, cmd *wire.Command, err *rpcerr.Error) *observe.Failure {
	return &observe.Failure{
		Target: observe.Target{Function: cmd.Function},
		Code:   err.Code, Executed: err.Executed, Message: err.Message, Node: cmp.Or(err.Node, j.node.Name()),
		Attempt: j.origin.Node != "",
		Request: j.request.Key(), Caller: j.callerName(), Peer: j.origin.Peer, TraceID: traceID(ctx), Time: time.Now(),
	}
}

func (j *job) callerName() string { return cmp.Or(j.origin.Identity, anonymous).Name }

// traceID returns the ID of the trace that ctx belongs to, or "".
func traceID(ctx context.Context) string {
	const start, end = len("00-"), len("00-") + 32
	if t := tracing.FromContext(ctx); t != nil && len(t.Parent) >= end {
		return t.Parent[start:end]
	}
	return ""
}

func (c *callState) localTarget(offer *registry.Offer) observe.Target {
	return observe.NewTarget(c.cmd.Function, offer.Locs, c.cmd.Locs, c.cmd.Sharded)
}

// report records a failure of a command for which no attempt says which registration it concerns.
func (j *job) report(f *observe.Failure, locs []string, sharded bool) {
	if !f.Attempt && !j.engine.offers.IsBuiltin(f.Function) {
		j.engine.cluster.Identify(f, locs, sharded)
		j.node.Failures.Add(f)
	}
}

// timedOut reports whether a command's context has ended because of a deadline. A client has the same deadline, so
// it may cancel the request or disconnect just before the node's timer fires.
func (j *job) timedOut(ctx context.Context) bool {
	const maxMargin = 250 * time.Millisecond
	if err := ctx.Err(); err == nil || errors.Is(err, context.DeadlineExceeded) {
		return err != nil
	}
	deadline, ok := ctx.Deadline()
	return ok && time.Until(deadline) < min(j.request.Timeout()/10, maxMargin)
}

// canceled reports whether a command's context has ended for another reason than a deadline.
func (j *job) canceled(ctx context.Context) bool { return ctx.Err() != nil && !j.timedOut(ctx) }

// overdue returns the timeout of a local call that has run past its deadline, unless that is already counted. The
// call must not be able to end meanwhile.
func (c *callState) overdue() *observe.Failure {
	j := c.job
	if !j.timedOut(c.scope) || j.engine.offers.IsBuiltin(c.cmd.Function) || !c.claimTimeout() {
		return nil
	}
	j.explained.Store(true)
	f := j.newFailure(c.scope, c.cmd, rpcerr.ContextError(context.DeadlineExceeded, rpcerr.ExecutedMaybe))
	f.Target, f.Provided, f.Registered = c.localTarget(c.run.offer), true, true
	f.Time, _ = c.scope.Deadline()
	f.Duration = max(time.Duration(j.node.ClockAt(f.Time)-c.run.start), 0)
	return f
}

// claimTimeout reports whether it falls to a local call to count its timeout, which is true at most once. The loser
// of a race has no caller, and the task of an abandonable call ends in time to count it.
func (c *callState) claimTimeout() (first bool) {
	switch r := c.race; {
	case c.outcome != nil:
		first, c.outcome.counted = !c.outcome.counted, true
	case r != nil && !r.won.Load():
		first, r.counted = !r.counted, true
	}
	return first
}

// reportFailure records the error with which the task's command has ended.
func (t *task) reportFailure() {
	e, err := t.exec, t.err
	if e.canceled(t.ctx) || e.missingInput(t.index) != nil { // the consequence of another failure
		return
	}
	timedOut := e.timedOut(t.ctx)
	if timedOut && t.node == "" && t.history.failure == nil && e.explained.Load() { // another command used up the time
		return
	}
	if timedOut && err.Code != rpcerr.DeadlineExceeded {
		err = rpcerr.ContextError(context.DeadlineExceeded, err.Executed).At("", "", err.Node)
	}
	f := e.newFailure(t.ctx, t.command, err)
	if f.Partial = e.mayFallBack(e.ctx, t.index); !f.Partial {
		e.explained.Store(true)
	}
	if t.attempt.start != 0 {
		f.Duration = time.Duration(e.node.Clock() - t.attempt.start)
	}
	e.recordFailed(t.ctx, &t.outcome, err.Code, f.Duration)
	if !t.counted && !t.recomputed { // the command that needs the lost result fails too
		t.reportAttempt(f)
	}
}

// reportRetried records the error of a local attempt that another is about to follow. Other nodes record theirs.
func (t *task) reportRetried() {
	if t.attempt.choice.Target.Value != nil {
		f := t.exec.newFailure(t.ctx, t.command, rpcerr.From(t.history.last))
		f.Attempt, f.Duration = true, time.Duration(t.exec.node.Clock()-t.attempt.start)
		t.reportAttempt(f)
	}
}

// reportAttempt records a failure under the registration of the task's last attempt, if there was one.
func (t *task) reportAttempt(f *observe.Failure) {
	eng, cmd, target := t.exec.engine, t.command, t.attempt.choice.Target
	var registered []string
	switch {
	case target == nil || eng.offers.IsBuiltin(cmd.Function):
	case target.Value != nil:
		registered, f.Registered = target.Value.Locs, true
	case !f.Attempt: // otherwise this node only relayed the call
		registered, _ = eng.cluster.Routes.OfferOf(target.Node, cmd.Function, cmd.Locs)
		f.Registered = registered != nil
		if f.Code == rpcerr.DeadlineExceeded && t.node == target.Node.ID {
			f.Node = eng.cluster.NodeName(t.node) // the one that was slow, not the one that noticed
		}
	}
	if !f.Registered {
		t.exec.report(f, cmd.Locs, cmd.Sharded)
		return
	}
	f.Target, f.Provided = observe.NewTarget(cmd.Function, registered, cmd.Locs, cmd.Sharded), true
	eng.node.Failures.Add(f)
}

// reportExpansion records the shards that a fan-out could not call, or why it could not be expanded.
func (s *scheduler) reportExpansion(o *outcome) {
	cmd := o.command
	if s.failure != nil || s.canceled(s.ctx) || s.missingInput(o.index) != nil {
		return
	}
	report := func(err *rpcerr.Error, shard string, partial bool) {
		f, locs := s.newFailure(s.ctx, cmd, err), cmd.Locs
		sharded := shard != "" && !isPattern(shard)
		if f.Partial = partial; sharded {
			locs = shardLast(locs, shard)
		}
		s.report(f, locs, sharded)
	}
	if o.err == nil {
		for _, missing := range o.record.fanOut.missing {
			report(missing.Error, missing.Loc, true)
		}
		return
	}
	partial := s.mayFallBack(s.ctx, o.index) && o.err.Details[detailRequiredShards] == nil
	shard := ""
	if lost, _ := o.err.Details[detailMissingShards].([]string); len(lost) > 0 {
		shard = lost[0]
	}
	if report(o.err, shard, partial); !partial {
		s.explained.Store(true)
	}
	s.recordFailed(s.ctx, o, o.err.Code, 0)
}

// reportRequest handles the end of a request that failed, or in which a command did. failure may be nil.
func (e *Execution) reportRequest(failure *rpcerr.Error) {
	if failure != nil && !e.explained.Load() && !e.canceled(e.ctx) {
		e.reportUnexplained(e.ctx, failure)
	}
	recorder := e.failureRecorder(e.ctx)
	if recorder == nil {
		return
	}
	end := hook.Event{Kind: hook.RequestEnded, Request: e.request.Key(), Peer: e.origin.Peer, Time: time.Now()}
	if failure != nil {
		end.Err = failure
	} else if e.explained.Load() { // a function returned after the deadline
		end.Err = rpcerr.ContextError(context.DeadlineExceeded, rpcerr.ExecutedYes)
	}
	count, start := 1, e.single.attempt.start
	if e.graph != nil {
		count, start = e.graph.scheduler.finished, e.graph.scheduler.firstStart
	}
	if start != 0 {
		end.Duration = time.Duration(e.node.ClockAt(end.Time) - start)
	}
	recorder.Finish(end, count)
}

// reportUnexplained records the failure of a request that none of its calls caused, such as a result that is too
// large. It counts for the command that the error names, or else for the last.
func (j *job) reportUnexplained(ctx context.Context, failure *rpcerr.Error) {
	commands := j.request.Commands
	cmd := &commands[len(commands)-1]
	if i := slices.IndexFunc(commands, func(c wire.Command) bool { return c.Function == failure.Function }); i >= 0 {
		cmd = &commands[i]
	}
	j.report(j.newFailure(ctx, cmd, failure), cmd.Locs, false)
}

// CountUndelivered records that a request succeeded, but its transport could not encode the response.
func (eng *Engine) CountUndelivered(origin Origin, r *wire.Request, failure *rpcerr.Error) {
	j := job{engine: eng, node: eng.node, origin: origin, request: r}
	j.reportUnexplained(tracing.ContextWithRequest(context.Background(), r), failure.WithExecuted(rpcerr.ExecutedYes))
}

// recordFailed adds a failed command to the record of a request that is not otherwise recorded.
func (j *job) recordFailed(ctx context.Context, o *outcome, code rpcerr.Code, elapsed time.Duration) {
	if recorder := j.failureRecorder(ctx); recorder != nil {
		recorder.Add(hook.Event{
			Kind: hook.CommandFailed, Command: o.command.Name, Function: o.command.Function, NodeID: o.node,
			Time: time.Now(), Duration: elapsed, Err: &rpcerr.Error{Code: code},
		})
	}
}

// failureRecorder returns the recorder of the request's failures. It returns nil if the request is recorded in
// full, or by another node.
func (j *job) failureRecorder(ctx context.Context) *observe.Recorder {
	if j.origin.Node != "" || j.timeline != nil && j.timeline.recorder != nil {
		return nil
	}
	if j.failed.Load() == nil {
		j.failed.CompareAndSwap(nil, j.node.Observers.NewFailureRecorder(j.callerName(), traceID(ctx)))
	}
	return j.failed.Load()
}

// CountRejected records that a request was rejected before it started, as an error of its first command. r is nil
// if the request could not be decoded. A node that is not serving counts nothing, because clients then fail over.
func (eng *Engine) CountRejected(origin Origin, r *wire.Request, rejection *rpcerr.Error) {
	if rejection.Code == rpcerr.Unavailable || rejection.Code == rpcerr.Canceled {
		return
	}
	r = cmp.Or(r, new(wire.Request))
	cmd := new(wire.Command)
	if len(r.Commands) > 0 {
		cmd = &r.Commands[0]
	}
	j := job{engine: eng, node: eng.node, origin: origin, request: r}
	f := j.newFailure(tracing.ContextWithRequest(context.Background(), r), cmd, rejection)
	f.Executed = rpcerr.ExecutedNo
	j.report(f, cmd.Locs[:min(len(cmd.Locs), registry.MaxCallLocs)], false)
}
