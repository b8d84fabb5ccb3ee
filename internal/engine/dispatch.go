package engine

import (
	"cmp"
	"slices"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// maxAttempts limits how many nodes are tried for one command. The first rejection of its arguments by
// each version of the function does not count.
const maxAttempts = 4

// A dispatch runs a command on a node that offers its function with all its locs. It retries on another
// node if the command did not start. If the command may have started on a lost node, it retries only if
// the function is idempotent on both nodes.

// beginDispatch completes the call's query.
func (t *task) beginDispatch() step {
	e, q := t.exec, &t.call.query
	if q.Hops > 0 {
		q.Key, q.wait = cmp.Or(q.Key, e.request.KeyHash), false
		return stepRoute
	}
	q.Arguments = route.Arguments{List: t.call.invocation.Args, Keywords: len(t.call.invocation.Kwargs) > 0}
	e.engine.creditBudgets(e.origin.Quota)
	if in := t.record; in != nil && in.firstAttempt != nil { // it was part of a chain
		t.attempt, in.firstAttempt = *in.firstAttempt, nil
		t.call.assign(t.attempt.choice)
		t.attempt.choice.Target.Health.Record(e.node.Clock(), 0, classify(t.attempt.err), false)
		return t.attempted()
	}
	return stepRoute
}

// creditBudgets adds one call's credit to the retry and hedge budgets.
func (eng *Engine) creditBudgets(quota *admission.Quota) {
	eng.Retries.Deposit()
	eng.hedges.Deposit()
	if quota != nil {
		quota.Hedges.Deposit()
	}
}

// route chooses the target of the next attempt.
func (t *task) route() step {
	eng, call, h := t.exec.engine, t.call, &t.history
	q := &call.query
	q.MayHaveRun = q.MayHaveRun || mayHaveRun(h.failure)
	choice, err := eng.chooseAccepting(q, h.tried)
	switch {
	case err != nil && h.failure != nil:
		return t.outOfTargets(h.failure)
	case err != nil:
		return t.outOfTargets(cmp.Or(eng.authorizeUnrouted(call.scope, call), err)) // do not reveal whether the function exists
	case h.failure == nil:
	case eng.spendRetry(h, choice):
		eng.node.Counters.Add(observe.Retries, 1)
		t.reportRetried()
	default:
		choice.Release(eng.node.Clock())
		return t.outOfTargets(rpcerr.NodeBudgetExhausted(rpcerr.From(h.failure)))
	}
	t.attempt = attempt{choice: choice}
	if q.hedge && !h.hedged {
		t.attempt.hedgeAfter = eng.hedgeDelay(call, q, choice)
	}
	return stepAttempt
}

// runAttempt runs a local or hedged attempt, or begins a remote one.
func (t *task) runAttempt() step {
	eng, call, a := t.exec.engine, t.call, &t.attempt
	if a.queued {
		a.choice.Target.Node.AddInFlight(-1)
	}
	if t.history.last == nil && t.waiter == nil && t.carrier.reader != nil && !t.carrier.shared {
		call.scope.reader = t.carrier.reader // no application code has seen the scope yet
	}
	call.assign(a.choice)
	switch {
	case a.hedgeAfter > 0:
		*a, t.history.tried = eng.runHedged(call, call.query, a.choice, a.hedgeAfter, t.history.tried)
	case a.choice.Target.Node != &eng.node.Local:
		if eng.beginAttempt(call, &call.query, a) {
			return stepSend
		}
	case call.abandonable:
		*a = eng.runAbandonable(call, call.query, a.choice)
	default:
		t.carrier.reader.Watch()
		eng.try(call, &call.query, a)
	}
	return t.attempted()
}

// attempted handles the outcome of an attempt.
func (t *task) attempted() step {
	call, a, h := t.call, &t.attempt, &t.history
	if a.err == nil {
		call.assign(a.choice) // a hedged command may have been assigned to the loser last
		return t.dispatchSucceeded(a)
	}
	if node := a.choice.Target.Node; !slices.Contains(h.tried, node) {
		h.tried = append(h.tried, node)
	}
	h.hedged = h.hedged || !isArgumentMismatch(a.err)
	if t.exec.engine.recordFailure(t.ctx, call, &call.query, h, *a) {
		return stepRoute
	}
	return t.outOfTargets(h.failure)
}

// outOfTargets waits for a route if the call asks for that, and otherwise fails the dispatch.
func (t *task) outOfTargets(err error) step {
	if t.call.query.wait && isMissingRoute(err) {
		t.history.failure = err
		return stepAwaitRoute
	}
	return t.dispatchFailed(err)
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
