package engine

import (
	"context"
	"slices"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// maxAttempts bounds how many nodes are tried for one command.
const maxAttempts = 4

// dispatch runs a command at a node that offers its function with all locs. If the command did
// not start there, another node is tried. If it may have started and the node is gone,
// another node is tried only if the function is idempotent at both nodes.
func (eng *Engine) dispatch(ctx context.Context, call *Call, q *Query) (codec.Value, error) {
	if q.Hops > 0 {
		return eng.attempts(ctx, call, q)
	}
	q.Arguments = route.Arguments{List: call.Invocation.Args, Keywords: len(call.Invocation.Kwargs) > 0}
	if call.Job.First == nil {
		eng.Earn(call.Job.Origin.Quota)
	}
	if q.Wait {
		return eng.Await(ctx, call, *q)
	}
	return eng.attempts(ctx, call, q)
}

// Earn adds to what may be spent on further attempts. It is called once for each call.
func (eng *Engine) Earn(of *admission.Quota) {
	eng.Retries.Deposit()
	eng.hedges.Deposit()
	if of != nil {
		of.Hedges.Deposit()
	}
}

// attempts is run without waiting for a route.
func (eng *Engine) attempts(ctx context.Context, call *Call, q *Query) (codec.Value, error) {
	var tried []*route.Node // made when an attempt fails: most calls need none
	var failure error
	most := maxAttempts
	if q.Hops > 0 {
		most = 1 // the node that passed the command on tries others: if each node did, attempts would multiply
	}
	if first := call.Job.First; first != nil {
		call.Job.First = nil
		a := first(ctx)
		if a.Err == nil {
			call.Ran = a.Choice
			return a.Value, nil
		}
		if failure = a.Err; ctx.Err() != nil || !eng.again(call, q, a) {
			return codec.Value{}, failure
		}
		tried, most = append(tried, a.Choice.Target.Node), most-1
		noteRefusal(q, a)
	}
	for n := range most {
		q.MayHaveRun = q.MayHaveRun || mayHaveRun(failure)
		f, err := eng.Choose(q, tried)
		if err != nil {
			if failure == nil {
				failure = err
				if e := eng.mayAsk(ctx, call); e != nil {
					failure = e // and not whether there is such a function
				}
			}
			break
		}
		if failure != nil {
			if !eng.spendRetry(failure) {
				f.Release(eng.Self.Clock())
				failure = rpcerr.NodeBudgetExhausted(rpcerr.From(failure))
				break
			}
			eng.Self.Counters.Add(observe.Retries, 1)
		}
		call.HandedTo(f)
		var a Attempt
		if after := eng.hedgeAfter(call, q, f); n == 0 && after > 0 {
			a, tried = eng.race(call, *q, f, after)
		} else {
			if a = eng.attempt(ctx, call, q, f); a.Err != nil {
				tried = append(tried, f.Target.Node)
			}
		}
		if a.Err == nil {
			call.Ran = a.Choice
			call.HandedTo(a.Choice) // a hedged command was also handed to the place that lost
			return a.Value, nil
		}
		failure = afterAttempt(failure, a.Err)
		if ctx.Err() != nil || !eng.again(call, q, a) {
			break
		}
		noteRefusal(q, a)
	}
	return codec.Value{}, failure
}

// noteRefusal notes whether the arguments did not fit the function that an attempt has found.
func noteRefusal(q *Query, a Attempt) {
	if isArgumentMismatch(a.Err) {
		q.Rejected = append(q.Rejected, a.Choice.Target.Shape)
	}
}

// try runs a command at f, and adds the outcome to the health of f.
func (eng *Engine) try(ctx context.Context, call *Call, q *Query, f cluster.Choice) Attempt {
	if len(q.Near) > 0 {
		there := *q
		if q = &there; f.Preferred {
			q.Locs = wantedLocs(q)
		}
		if f.Target.Node == &eng.Self.Local { // where at most one attempt runs, so that no function reads them now
			call.Scope.Locs = q.Locs
		}
	}
	if e := eng.mayPass(ctx, call, q, f); e != nil {
		f.Release(eng.Self.Clock())
		return Attempt{Choice: f, Err: e}
	}
	a := Attempt{Choice: f, Err: errGoexit} // stays if the function ends its goroutine
	offer, start := f.Target.Value, eng.Self.Clock()
	defer func() {
		took := eng.Learn(ctx, f, q.Function, start, q.Hops, a.Err)
		if offer != nil {
			offer.RecordCall(took, a.Err)
		}
		if a.Err == nil {
			call.Succeeded(start + int64(took))
		}
	}()
	if offer != nil {
		call.Again = q.MayHaveRun
		a.Value, a.Err = eng.runHere(ctx, call, offer)
	} else {
		a.Value, a.Err = eng.runRemote(ctx, call, cluster.MemberOf(f), q)
	}
	return a
}

// Learn adds the outcome of an attempt, which ends now, to the health of its place. start is by the node's
// clock, which costs half as much as the time of day.
func (eng *Engine) Learn(ctx context.Context, f cluster.Choice, function string, start int64, hops int, err error) (took time.Duration) {
	end := eng.Self.Clock()
	took = time.Duration(end - start)
	verdict := classify(err)
	if verdict == route.TargetFault && ctx.Err() != nil && rpcerr.From(err).Code == rpcerr.Unavailable {
		verdict = route.Canceled // a caller that has lost its link says nothing about the place
	}
	f.Target.Health.Record(end, took, verdict, f.Probe)
	if err == nil && hops == 0 {
		eng.durations.Record(function, took)
	}
	return took
}

// errGoexit is the error of an attempt whose function has ended its goroutine.
var errGoexit error = rpcerr.New(rpcerr.Internal, rpcerr.ExecutedYes, "a function ended its goroutine instead of returning")

// spendRetry reports whether one more attempt may be made after a failure. It takes a retry
// from the budget, except after NotFound and refused arguments: a node that no longer has the
// function, or has it with another signature, is not in trouble, so that this attempt is free.
func (eng *Engine) spendRetry(failure error) bool {
	return rpcerr.From(failure).Code == rpcerr.NotFound || isArgumentMismatch(failure) || eng.Retries.Withdraw()
}

// isArgumentMismatch reports whether a function was not called, because the arguments do not fit it.
func isArgumentMismatch(err error) bool {
	e := rpcerr.From(err)
	return e.Code == rpcerr.InvalidArgument && e.Executed == rpcerr.ExecutedNo
}

// again reports whether a command may run at another node after a failed attempt.
func (eng *Engine) again(call *Call, q *Query, a Attempt) bool {
	if call.Emitted.Load() > 0 {
		return false // the caller has some of the items
	}
	e := rpcerr.From(a.Err)
	if e.Executed != rpcerr.ExecutedYes && e.Details[detailLostResult] != nil || e.Details[rpcerr.DetailIdempotent] == false {
		return false
	}
	if isArgumentMismatch(e) {
		return q.Node == "" && !q.LocalOnly && eng.cluster.Routes.SignaturesDiffer(&q.Query)
	}
	return rpcerr.Retryable(e) || rpcerr.IsLost(e) && eng.Idempotent(q, a.Choice)
}

// Idempotent reports whether a command that was tried at f may run twice.
func (eng *Engine) Idempotent(q *Query, f cluster.Choice) bool {
	return f.Target.Idempotent || eng.Own.IsBuiltin(q.Function) // every builtin may run twice
}

// classify returns what the end of a call says about the place where it ran. An error that the
// function returned, or with which the node refused the call, says something only if other
// places return fewer of them, unless the function panicked.
func classify(err error) route.Outcome {
	if err == nil {
		return route.Success
	}
	e := rpcerr.From(err)
	switch e.Code {
	case rpcerr.Canceled, rpcerr.DeadlineExceeded:
		return route.Canceled
	case rpcerr.NotFound:
		if e.Executed == rpcerr.ExecutedNo {
			return route.Inconclusive // the function was withdrawn: nothing ran
		}
	case rpcerr.Internal:
		if e.Details["cause"] == nil { // else a call that the function made has failed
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

// Choose picks the place that runs a command: at the node that the command names, or
// wherever the routes lead. The error says what is missing.
func (eng *Engine) Choose(q *Query, tried []*route.Node) (cluster.Choice, error) {
	if s := eng.Self; q.Node != "" && q.Node != s.ID && q.Node != s.Name() {
		return eng.chooseNode(q, tried)
	}
	if len(q.Near) > 0 {
		if f, ok := eng.chooseNear(q, tried); ok {
			return f, nil
		}
	}
	f, miss := eng.cluster.Routes.Choose(&q.Query, tried)
	switch miss {
	case route.Found:
		return f, nil
	case route.BuiltinUnavailable:
		return eng.cluster.ChooseBuiltin(&q.Query, tried)
	case route.Exhausted:
		return cluster.Choice{}, rpcerr.New(rpcerr.NotFound, rpcerr.ExecutedNo,
			"the function %q was withdrawn a moment ago by the only node that had it %s: try again", q.Function, registry.DescribeLocs(q.Locs))
	case route.NotIdempotent:
		return cluster.Choice{}, rpcerr.New(rpcerr.NotFound, rpcerr.ExecutedNo,
			"the call may have run before, and no node is left that offers the function %q %s and may run it twice", q.Function, registry.DescribeLocs(q.Locs))
	case route.TooManyHops:
		return cluster.Choice{}, rpcerr.New(rpcerr.NotFound, rpcerr.ExecutedNo,
			"the call was passed on %d times, and no node had the function any more: try again", q.Hops)
	default:
		return cluster.Choice{}, eng.notFound(q)
	}
}

// chooseNode is choose for a command that names another node.
func (eng *Engine) chooseNode(q *Query, tried []*route.Node) (cluster.Choice, error) {
	m := eng.cluster.Find(q.Node)
	if m == nil {
		return cluster.Choice{}, rpcerr.New(rpcerr.NotFound, rpcerr.ExecutedNo, "this node knows no node of the cluster with the id or the name %q", q.Node)
	}
	if slices.Contains(tried, &m.Node) || q.Hops >= route.MaxHops {
		return cluster.Choice{}, rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "node %q can't be reached now", q.Node)
	}
	return m.Choice(eng.cluster.Routes.Idempotent(&m.Node, q.Function, q.Locs)), nil
}

// notFound returns an error that says what is missing: the function, or the locs that the
// closest offer of any node lacks.
func (eng *Engine) notFound(q *Query) *rpcerr.Error {
	offers := eng.Own.LocSets(q.Function)
	if q.Node == "" {
		if closest := eng.cluster.Routes.Closest(q.Function, q.Locs); closest != nil {
			offers = append(offers, closest)
		}
	}
	return registry.NotFoundError(q.Function, q.Locs, offers)
}
