package engine

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// maxAttempts limits how many nodes are tried for one command. The first rejection of its arguments by
// each version of the function does not count.
const maxAttempts = 4

// An attempt is the result of running a command on one target.
type attempt struct {
	choice cluster.Choice
	value  codec.Value
	err    error
}

// dispatch runs a command on a node that offers its function with all its locs. It retries on another
// node if the command did not start. If the command may have started on a lost node, it retries only if
// the function is idempotent on both nodes.
func (eng *Engine) dispatch(ctx context.Context, call *callState, q *query) (codec.Value, error) {
	if q.Hops > 0 {
		q.Key = cmp.Or(q.Key, call.job.request.KeyHash)
		return eng.tryTargets(ctx, call, q)
	}
	q.Arguments = route.Arguments{List: call.invocation.Args, Keywords: len(call.invocation.Kwargs) > 0}
	if call.job.relayed == nil {
		eng.creditBudgets(call.job.origin.Quota)
	}
	if q.wait {
		return eng.waitForRoute(ctx, call, *q)
	}
	return eng.tryTargets(ctx, call, q)
}

// creditBudgets adds one call's credit to the retry and hedge budgets.
func (eng *Engine) creditBudgets(quota *admission.Quota) {
	eng.Retries.Deposit()
	eng.hedges.Deposit()
	if quota != nil {
		quota.Hedges.Deposit()
	}
}

// tryTargets is dispatch without waiting for a route.
func (eng *Engine) tryTargets(ctx context.Context, call *callState, q *query) (codec.Value, error) {
	var h history
	if first := call.job.relayed; first != nil {
		call.job.relayed = nil
		a := first(ctx)
		if a.err == nil {
			call.winner = a.choice
			return a.value, nil
		}
		h.tried = append(h.tried, a.choice.Target.Node)
		if !eng.recordFailure(ctx, call, q, &h, a) {
			return codec.Value{}, h.failure
		}
	}
	for {
		q.MayHaveRun = q.MayHaveRun || mayHaveRun(h.failure)
		choice, err := eng.chooseAccepting(q, h.tried)
		switch {
		case err != nil && h.failure != nil:
			return codec.Value{}, h.failure
		case err != nil:
			return codec.Value{}, cmp.Or(eng.authorizeUnrouted(ctx, call), err) // do not reveal whether the function exists
		case h.failure == nil:
		case eng.spendRetry(&h, choice):
			eng.node.Counters.Add(observe.Retries, 1)
		default:
			choice.Release(eng.node.Clock())
			return codec.Value{}, rpcerr.NodeBudgetExhausted(rpcerr.From(h.failure))
		}
		call.assign(choice)
		var a attempt
		if delay := eng.hedgeDelay(call, q, choice); !h.hedged && delay > 0 {
			a, h.tried = eng.runHedged(call, *q, choice, delay, h.tried)
		} else if a = eng.runAttempt(ctx, call, q, choice); a.err != nil {
			h.tried = append(h.tried, choice.Target.Node)
		}
		if a.err == nil {
			call.winner = a.choice
			call.assign(a.choice) // a hedged command may have been assigned to the loser last
			return a.value, nil
		}
		h.hedged = h.hedged || !isArgumentMismatch(a.err)
		if !eng.recordFailure(ctx, call, q, &h, a) {
			return codec.Value{}, h.failure
		}
	}
}

// excludeMismatch keeps retries away from a signature that rejected the arguments. It reports whether
// the signature is a new one.
func excludeMismatch(q *query, a attempt) bool {
	shape := a.choice.Target.Shape
	if q.Hops > 0 || !isArgumentMismatch(a.err) || slices.Contains(q.Rejected, shape) {
		return false
	}
	q.Rejected = append(q.Rejected, shape)
	return true
}

// chooseAccepting is like choose. Once every signature has rejected the arguments, it falls back on
// nodes whose parameter types may differ nonetheless; see [route.Shape.Exact].
func (eng *Engine) chooseAccepting(q *query, tried []*route.Node) (cluster.Choice, error) {
	choice, err := eng.choose(q, tried)
	if err == nil || len(q.Rejected) == 0 {
		return choice, err
	}
	relaxed := *q
	relaxed.Rejected = slices.DeleteFunc(slices.Clone(q.Rejected), func(s route.Shape) bool { return !s.Exact() })
	return eng.choose(&relaxed, tried)
}

// try runs a command on the chosen target and updates the target's health.
func (eng *Engine) try(ctx context.Context, call *callState, q *query, choice cluster.Choice) attempt {
	if len(q.prefer) > 0 {
		narrowed := *q
		if q = &narrowed; choice.Preferred {
			q.Locs = preferredLocs(q)
		}
		if call.sendItem == nil && call.input == nil { // a stream may run for any time
			eng.unanswered.LoadOrStore(choice.Target, eng.node.Clock())
			defer eng.unanswered.Delete(choice.Target)
		}
		if choice.Target.Node == &eng.node.Local {
			ctx = call.scope.withLocs(q.Locs)
		}
	}
	if e := eng.authorizeRemote(ctx, call, q, choice); e != nil {
		choice.Target.Health.Record(eng.node.Clock(), 0, route.Inconclusive, choice.Probe)
		return attempt{choice: choice, err: e}
	}
	a := attempt{choice: choice, err: errGoexit} // remains after runtime.Goexit
	offer, start := choice.Target.Value, eng.node.Clock()
	defer func() {
		elapsed := eng.recordAttempt(ctx, choice, q.Function, start, q.Hops, a.err)
		if offer != nil {
			offer.RecordCall(elapsed, a.err)
		}
		if a.err == nil {
			call.recordSuccess(start + int64(elapsed))
		}
	}()
	if offer != nil {
		call.mayHaveRun, call.query.Key = q.MayHaveRun, q.Key // a clone has no query
		a.value, a.err = eng.runLocal(ctx, call, offer)
	} else {
		a.value, a.err = eng.runRemote(ctx, call, cluster.MemberOf(choice), q)
	}
	return a
}

// recordAttempt updates a target's health with an attempt that just ended, and returns its duration.
// start comes from the node's monotonic clock, which costs half as much as time.Now.
func (eng *Engine) recordAttempt(
	ctx context.Context, choice cluster.Choice, function string, start int64, hops int, err error,
) (elapsed time.Duration) {
	end := eng.node.Clock()
	elapsed = time.Duration(end - start)
	verdict := classify(err)
	if verdict == route.TargetFault && ctx.Err() != nil && rpcerr.From(err).Code == rpcerr.Unavailable {
		verdict = route.Canceled // the caller's lost link is not the target's fault
	}
	choice.Target.Health.Record(end, elapsed, verdict, choice.Probe)
	if verdict != route.Canceled && verdict != route.TimedOut { // otherwise there may have been no response
		choice.Target.Node.SetDown(verdict == route.TargetFault && isNodeDown(choice, err))
	}
	if err == nil && hops == 0 {
		eng.latencies.Record(function, elapsed)
	}
	return elapsed
}

// isArgumentMismatch reports whether a function was not called because the arguments do not match its
// signature.
func isArgumentMismatch(err error) bool {
	e := rpcerr.From(err)
	return e.Code == rpcerr.InvalidArgument && e.Executed == rpcerr.ExecutedNo
}

// mayRetry reports whether a failed attempt may be retried on another node.
func (eng *Engine) mayRetry(call *callState, q *query, a attempt) bool {
	if call.emitted.Load() > 0 || call.input.Claimed() {
		return false // stream items cannot be replayed
	}
	e := rpcerr.From(a.err)
	if e.Executed != rpcerr.ExecutedYes && e.Details[detailLostResult] != nil || e.Details[rpcerr.DetailIdempotent] == false {
		return false
	}
	if isArgumentMismatch(e) {
		return q.node == "" && !q.LocalOnly && !eng.offers.IsBuiltin(q.Function) &&
			(!a.choice.Target.Shape.Exact() || eng.cluster.Routes.SignaturesDiffer(&q.Query))
	}
	return rpcerr.Retryable(e) || rpcerr.IsLost(e) && eng.idempotent(q, a.choice)
}

// idempotent reports whether a command that was tried on the chosen target may run twice.
func (eng *Engine) idempotent(q *query, choice cluster.Choice) bool {
	return choice.Target.Idempotent || eng.offers.IsBuiltin(q.Function) // every builtin may run twice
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
