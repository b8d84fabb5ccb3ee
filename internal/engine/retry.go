package engine

import (
	"context"
	"slices"

	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// A history summarizes the failed attempts of a command.
type history struct {
	tried    []*route.Node // allocated on failure only
	attempts int           // those that count toward maxAttempts
	failure  error         // the command's error if no later attempt is made
	last     error         // of the latest attempt
	departed bool          // the latest attempt failed because its node or worker went away
	hedged   bool          // the command has had its chance of a hedge
}

// recordFailure adds a failed attempt to h, and reports whether another may follow.
func (eng *Engine) recordFailure(ctx context.Context, call *callState, q *query, h *history, a attempt) bool {
	previous := h.failure
	h.failure, h.last = afterAttempt(previous, a.err), a.err
	if ctx.Err() != nil || !eng.mayRetry(call, q, a) {
		return false
	}
	h.departed = rpcerr.IsLost(a.err) || isNodeDown(a.choice, a.err)
	if h.departed && previous != nil && rpcerr.From(previous).Code == rpcerr.ResourceExhausted {
		// The node that rejected the call is still there, and a graph waits for it to have capacity.
		h.failure = afterAttempt(a.err, previous)
	}
	if !excludeMismatch(q, a) {
		h.attempts++
	}
	if eng.hasSuccessor(q, a.choice) {
		h.tried = slices.DeleteFunc(h.tried, func(n *route.Node) bool { return n == &eng.node.Local })
	} else if q.Hops > 0 {
		return false // only the forwarding node tries other nodes; otherwise attempts would multiply
	}
	return h.attempts < maxAttempts
}

// hasSuccessor reports whether the chosen offer was local and is gone, and another local offer now matches.
// That happens if workers of one node share a shard but differ in their other locs.
func (eng *Engine) hasSuccessor(q *query, choice cluster.Choice) bool {
	offer := choice.Target.Value
	if offer == nil || offer.Fn.External == nil {
		return false
	}
	if same, _ := eng.offers.Match(q.Function, offer.Locs); same != nil && slices.Equal(same.Locs, offer.Locs) {
		return false
	}
	next, _ := eng.offers.Match(q.Function, q.Locs)
	return next != nil
}

// spendRetry reports whether the retry budget allows an attempt on next.
//
// Retries after NotFound or an argument mismatch are free, because neither indicates a node in trouble.
// So is moving a call from a departed node or worker to a healthy target. All calls in flight there fail at
// once, however many they are, and each is then served once, as it would have been anyway. If the other
// targets fail too, they are ejected, and the budget applies again. maxAttempts bounds a call that itself
// crashes its providers.
func (eng *Engine) spendRetry(h *history, next cluster.Choice) bool {
	return rpcerr.From(h.last).Code == rpcerr.NotFound || isArgumentMismatch(h.last) ||
		h.departed && next.Target.Healthy() || eng.Retries.Withdraw()
}

// isNodeDown reports whether err means that the chosen node is unreachable or draining. An error that names
// the command comes from running it, unless there is no link to the node: then a relay may have sent it.
func isNodeDown(choice cluster.Choice, err error) bool {
	m, e := cluster.MemberOf(choice), rpcerr.From(err)
	return m != nil && e.Code == rpcerr.Unavailable && classify(e) == route.TargetFault && (e.Command == "" || m.Link() == nil)
}
