package engine

import (
	"context"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// An attempt is the run of a command on one target.
type attempt struct {
	choice     cluster.Choice
	hedgeAfter time.Duration // 0 unless it is hedged
	queued     bool          // it waits for a goroutine, and counts as in flight on its node
	value      codec.Value
	err        error

	// Set by beginAttempt.
	ctx     context.Context
	query   *query      // narrowed to the preferred locs, if the target has them
	start   int64       // by the node's clock
	endHop  func(error) // ends the trace step of a remote attempt; may be nil
	watched bool        // it is in Engine.unanswered
}

// try runs a command on the chosen target and waits for it.
func (eng *Engine) try(call *callState, q *query, a *attempt) {
	if !eng.beginAttempt(call, q, a) {
		return
	}
	a.err = errGoexit // remains after runtime.Goexit
	defer eng.endAttempt(call, a, 0)
	if offer := a.choice.Target.Value; offer != nil {
		call.mayHaveRun, call.query.Key = q.MayHaveRun, q.Key // a clone has no query
		call.run.offer, call.run.start = offer, a.start
		eng.running.add(call)
		a.value, a.err = eng.runLocal(a.ctx, call, offer)
	} else {
		a.value, a.err = eng.runRemote(call, a)
	}
}

// beginAttempt authorizes an attempt and starts its timing. If it reports true, the caller must call endAttempt.
func (eng *Engine) beginAttempt(call *callState, q *query, a *attempt) bool {
	target := a.choice.Target
	a.ctx, a.query = call.scope, q
	if len(q.prefer) > 0 {
		narrowed := *q
		if a.query = &narrowed; a.choice.Preferred {
			narrowed.Locs = preferredLocs(q)
		}
		if target.Node == &eng.node.Local {
			a.ctx = call.scope.withLocs(narrowed.Locs)
		}
		a.watched = call.sendItem == nil && call.input == nil // a stream may run for any time
	}
	if target.Node != &eng.node.Local {
		if a.err = eng.authorizeRemote(a.ctx, call, a.query, a.choice); a.err != nil {
			target.Health.Record(eng.node.Clock(), 0, route.Inconclusive, a.choice.Probe)
			return false
		}
		m := cluster.MemberOf(a.choice)
		if tracer := eng.node.Options.Tracer; tracer != nil {
			a.ctx, a.endHop = tracer(a.ctx, eng.hopStep(call, m))
		}
		m.AddInFlight(1)
		call.job.forwarded.Add(1)
	}
	if a.start = eng.node.Clock(); a.watched {
		eng.unanswered.LoadOrStore(target, a.start)
	}
	return true
}

// endAttempt updates the target's health with an attempt that just ended. later is the part of its duration
// in which the following commands of a chain ran.
func (eng *Engine) endAttempt(call *callState, a *attempt, later time.Duration) {
	target, end := a.choice.Target, eng.node.Clock()
	elapsed := max(time.Duration(end-a.start)-later, 0)
	if a.watched {
		eng.unanswered.Delete(target)
	}
	verdict := classify(a.err)
	if verdict == route.TargetFault && call.scope.Err() != nil && rpcerr.From(a.err).Code == rpcerr.Unavailable {
		verdict = route.Canceled // the caller's lost link is not the target's fault
	}
	target.Health.Record(end, elapsed, verdict, a.choice.Probe)
	if verdict != route.Canceled && verdict != route.TimedOut { // otherwise there may have been no response
		target.Node.SetDown(verdict == route.TargetFault && isNodeDown(a.choice, a.err))
	}
	if a.err == nil {
		call.recordSuccess(a.start + int64(elapsed))
		if a.query.Hops == 0 {
			eng.latencies.Record(a.query.Function, elapsed)
		}
	}
	if target.Value != nil {
		eng.running.remove(call)
		call.recordRun(elapsed, a.err)
		return
	}
	target.Node.AddInFlight(-1)
	if a.endHop != nil {
		a.endHop(rpcerr.Export(a.err))
	}
}

// classify returns what a call's error implies about its target's health. Except for a panic, a
// function's error, a timeout or a rejection counts only if other targets have fewer of them. Arguments
// that do not match never count.
func classify(err error) route.Outcome {
	if err == nil {
		return route.Success
	}
	e := rpcerr.From(err)
	switch e.Code {
	case rpcerr.Canceled:
		return route.Canceled
	case rpcerr.DeadlineExceeded:
		return route.TimedOut
	case rpcerr.NotFound, rpcerr.InvalidArgument:
		if e.Executed == rpcerr.ExecutedNo {
			return route.Inconclusive // the function was withdrawn, or the caller is at fault
		}
	case rpcerr.Internal:
		if e.Details["cause"] == nil { // otherwise a nested call failed
			return route.TargetFault
		}
	case rpcerr.ResourceExhausted:
		if e.Executed != rpcerr.ExecutedYes {
			return route.Overloaded
		}
	case rpcerr.Unavailable:
		switch {
		case e.Executed == rpcerr.ExecutedYes:
		case e.Details[detailLostResult] != nil:
			return route.Inconclusive
		default:
			return route.TargetFault
		}
	}
	return route.CallError
}
