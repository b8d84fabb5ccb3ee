package dispatch

import (
	"slices"

	"github.com/mpreg/mpreg/internal/engine/balancer"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/rpcerr/verdict"
	"github.com/mpreg/mpreg/internal/wire"
)

// describeFailure returns the facts about a failed attempt of c that the decision to retry needs; see retry.go. It also
// reports whether this node has a successor to the attempt's registration; see hasSuccessor.
func describeFailure(c *call, a *attempt) (f failedAttempt, successor bool) {
	f.verdict = a.verdict
	f.retryable = c.Scope().Err() == nil && isRetryable(c, a)
	// NamesQueue means that the function's concurrency limit rejected the call, although the function has a queue.
	f.returned = a.pick.Movable && a.verdict == verdict.Overloaded && rpcerr.NamesQueue(rpcerr.From(a.err).Details)
	if !f.retryable || f.returned {
		return f, false
	}
	successor = hasSuccessor(c, &a.pick)
	f.exempt = isExempt(&c.query, a)
	f.nodeDown = a.pick.NodeDown(a.err)
	f.mayRetryLocally = successor && !c.mustStop()
	return f, successor
}

// isRetryable reports whether a failed attempt may be repeated on another target.
func isRetryable(c *call, a *attempt) bool {
	e := rpcerr.From(a.err)
	switch {
	case !c.Replayable():
		return false
	case e.Details[rpcerr.DetailIdempotent] == false: // the target reports that the function must not run again
		return false
	case a.verdict == verdict.LacksInput: // the input is lost for every target, so the graph has to recompute it
		return false
	case a.verdict == verdict.Mismatched:
		return otherNodeMayAccept(c, a)
	case rpcerr.Retryable(e): // the function has not started
		return true
	}
	// The function may have started. If a node names a replacement for such a call, its worker exited during the call.
	lost := a.verdict == verdict.Lost || replacementLocs(c, a) != nil
	return lost && a.pick.Target.Idempotent
}

// otherNodeMayAccept reports whether arguments that one target has rejected may suit another. During a deployment,
// nodes have different versions of a function.
func otherNodeMayAccept(c *call, a *attempt) bool {
	d := c.request.dispatcher
	if c.query.LocalOnly || d.Offers.IsBuiltin(c.query.Function) {
		return false
	}
	signatureUnknown := !a.pick.Target.Shape.Exact()
	return a.lacksDecoder() || signatureUnknown || d.Cluster.Routes.SignaturesDiffer(&c.query.Query)
}

// isExempt reports whether a failed attempt does not count toward [route.MaxAttempts]. The limit protects struggling
// targets. It must not keep a call from finding the one node that has a running worker, the codec, or a suitable
// version of the function.
func isExempt(q *balancer.Query, a *attempt) bool {
	return a.verdict == verdict.Restarting || a.lacksDecoder() || rejectedByNewVersion(q, a)
}

// rejectedByNewVersion reports whether the arguments were rejected by a version of the function that the coordinator
// has not excluded from q yet.
func rejectedByNewVersion(q *balancer.Query, a *attempt) bool {
	wrongSignature := a.verdict == verdict.Mismatched && !a.lacksDecoder()
	return wrongSignature && q.Hops == 0 && !slices.Contains(q.Rejected, a.pick.Target.Shape)
}

// hasSuccessor reports whether the picked offer was local and is gone, and another local offer now matches.
// That happens if workers of one node share a shard but differ in their other locs.
func hasSuccessor(c *call, pick *balancer.Pick) bool {
	offers, offer := c.request.dispatcher.Offers, registry.OfferOf(pick.Target)
	if offer == nil || offer.Fn.External == nil {
		return false
	}
	if same, _ := offers.Match(c.query.Function, offer.Locs); same != nil && slices.Equal(same.Locs, offer.Locs) {
		return false
	}
	next, _ := offers.Match(c.query.Function, c.query.Locs)
	return next != nil
}

// lacksDecoder reports whether the function was not called because its node lacks the codec or a protobuf type. That
// says nothing about other nodes with this version of the function.
func (a *attempt) lacksDecoder() bool {
	return a.verdict == verdict.Mismatched && wire.LacksDecoder(rpcerr.From(a.err))
}
