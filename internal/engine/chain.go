package engine

import (
	"cmp"
	"fmt"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// A chain is a command and the followers that the same node can run next: each is the only consumer of the
// one before, and has no other input. The coordinator sends them in one request, which saves a round trip per
// follower. The node runs them in order and reports how far it got, with the last result. A follower that
// failed there is then treated like any other failed attempt.
//
// Without a response, any of the commands may have run. So that this costs no retry that would otherwise be
// safe, the commands of a chain are either all idempotent or none is.

// Limits of a chain's followers. They keep its frame small, and a wide graph's work spread over the nodes.
const (
	maxChainCommands = 128
	maxChainBytes    = 16 << 10
)

// detailChain is the error detail that lists the commands that may have run together with the failed one.
const detailChain = "chain"

// A chainedCommand is a follower that was sent with a task's command.
type chainedCommand struct {
	record *intermediate
	choice cluster.Choice
	run    wire.ChainRun // if it succeeded
}

// extendChain adds the followers of the task's command to its request r for peer.
func (t *task) extendChain(r *wire.Request, peer *rpc.Peer) {
	e, a := t.exec, &t.attempt
	if e.graph == nil || t.isElement() || e.follower(t.record) == nil || !t.mayLeadChain(peer) {
		return
	}
	q := route.Query{MayHaveRun: r.MayHaveRun, Holders: []route.Holder{{Node: a.choice.Target.Node.ID}}, RequireHolder: true, BestRank: true}
	size := 0
	for in := e.follower(t.record); in != nil && len(t.chain) < maxChainCommands; in = e.follower(in) {
		cmd := &e.request.Commands[in.index]
		if size += cmd.Size(); size > maxChainBytes {
			break
		}
		choice, ok := t.routeFollower(&q, cmd)
		if ok && !in.mayStayRemote() { // the last follower, whose result comes to this node
			t.reservation, ok = e.tryReserveResult(cmd.Function)
		}
		if !ok {
			break
		}
		t.chain = append(t.chain, chainedCommand{record: in, choice: choice})
	}
	if len(t.chain) == 0 {
		return
	}
	r.Commands = append(make([]wire.Command, 0, 1+len(t.chain)), r.Commands[0])
	for i := range t.chain {
		r.Commands = append(r.Commands, e.request.Commands[t.chain[i].record.index])
	}
	if n := int32(len(t.chain)); n > t.record.followers.Load() { // an earlier attempt may have had more
		t.record.followers.Store(n)
	}
	r.Chain, r.Refs = true, wire.RefsExplicit
	if !t.chain[len(t.chain)-1].record.mayStayRemote() {
		r.Return = []string{r.Commands[len(t.chain)].Name}
	}
}

// routeFollower returns the target of cmd on the node of the task's attempt, and reports whether cmd may follow
// the task's command there. If this node provides the function too, the choice is left to ordinary routing.
func (t *task) routeFollower(q *route.Query, cmd *wire.Command) (cluster.Choice, bool) {
	eng, first := t.exec.engine, t.attempt.choice.Target
	if local, _ := eng.offers.Match(cmd.Function, cmd.Locs); local != nil {
		return cluster.Choice{}, false
	}
	q.Function, q.Locs, q.Arguments = cmd.Function, cmd.Locs, route.Arguments{List: cmd.Args, Keywords: len(cmd.Kwargs) > 0}
	choice, reason := eng.cluster.Routes.Choose(q, nil)
	if reason != route.Found {
		return cluster.Choice{}, false
	}
	if target := choice.Target; target.Node != first.Node || choice.Probe || target.Idempotent != first.Idempotent {
		choice.Release(eng.node.Clock())
		return cluster.Choice{}, false
	}
	return choice, true
}

// cutChain keeps the first n followers, and releases the budget for the result of the last one if that is dropped.
func (t *task) cutChain(n int) {
	if n < len(t.chain) {
		t.reservation.Release()
		t.chain, t.reservation = t.chain[:n], nil
	}
}

// mayLeadChain reports whether the task's attempt may carry followers. It may not if something at the
// coordinator must see each of them before it runs: the entry authorizer may examine its arguments.
func (t *task) mayLeadChain(peer *rpc.Peer) bool {
	e, r := t.exec, t.exec.request
	return !e.hasStartHooks() && !r.ReturnIntermediate && !r.IncludeSummary && !r.Hedge && r.Node == "" && r.Refs == wire.RefsExplicit &&
		e.origin.Hops == 0 && t.command.Options == nil && t.attempt.query.Key == 0 && t.call.splices == nil && !t.attempt.choice.Probe &&
		!e.engine.offers.IsBuiltin(t.command.Function) && peer.RemoteHello().Supports(wire.FeatureChain)
}

// follower returns the command that may come next in a chain, or nil.
func (e *Execution) follower(in *intermediate) *intermediate {
	consumers := e.plan.Steps[in.index].Consumers
	if len(consumers) != 1 || !in.mayStayRemote() || e.optional != nil && e.optional.commands[in.index] {
		return nil
	}
	next := consumers[0]
	step := &e.plan.Steps[next]
	if len(step.Inputs) != 1 || step.Key != nil || e.request.Commands[next].Options != nil || e.request.Stream && next == e.plan.Results[0] {
		return nil
	}
	return &e.graph.intermediates[next]
}

// receiveChain applies the response, if any, to the task's followers, and keeps in t.chain those that succeeded.
// It returns the time that they took.
func (t *task) receiveChain(response *wire.Response) (elapsed time.Duration) {
	chain, a := t.chain, &t.attempt
	if len(chain) == 0 {
		return 0
	}
	if a.err == nil && (response.Chain == nil || len(response.Chain.Runs) > 1+len(chain)) {
		a.value, a.err = codec.Value{}, rpcerr.New(rpcerr.Internal, rpcerr.ExecutedMaybe, "node did not report the progress of a chain")
	}
	if a.err != nil {
		if failure := rpcerr.From(a.err); response == nil || failure.Details[rpcerr.DetailChainStopped] == nil {
			a.err = t.chainLost(chain, failure)
		} else {
			delete(failure.Details, rpcerr.DetailChainStopped)
		}
		t.cutChain(0)
		return 0
	}
	runs := response.Chain.Runs
	if t.cutChain(len(runs) - 1); t.span != nil {
		t.span.resultBytes = runs[0].ResultBytes
	}
	for i := range t.chain {
		t.chain[i].run = runs[i+1]
		elapsed += runs[i+1].Duration
	}
	if failure := response.Chain.Error; failure != nil && len(t.chain) < len(chain) {
		next := &chain[len(t.chain)]
		failed := &attempt{choice: next.choice, err: failure}
		if next.record.firstAttempt = failed; mayHaveRun(failed.err) {
			next.record.lostAttempt = failed.err // its task may end before it gets to the attempt
		}
	}
	return elapsed
}

// chainLost returns the error of a chain whose progress is unknown, and records that its followers may have run.
func (t *task) chainLost(chain []chainedCommand, failure *rpcerr.Error) *rpcerr.Error {
	if failure.Executed == rpcerr.ExecutedNo && cmp.Or(failure.Command, t.command.Name) == t.command.Name {
		return failure // the request was rejected
	}
	for i := range chain {
		chain[i].record.lostAttempt = errChainLost
	}
	return t.exec.withChain(failure, t.index, len(chain))
}

// withChain adds to the error of a command that its followers may have run too.
func (e *Execution) withChain(failure *rpcerr.Error, index, followers int) *rpcerr.Error {
	names := []any{e.request.Commands[index].Name}
	for range followers {
		index = e.plan.Steps[index].Consumers[0]
		names = append(names, e.request.Commands[index].Name)
	}
	failure = failure.WithDetail(detailChain, names)
	failure.Message += fmt.Sprintf("; the commands from %q to %q were sent together, and any of them may have run", names[0], names[followers])
	if failure.Executed == rpcerr.ExecutedNo {
		failure.Executed = rpcerr.ExecutedMaybe
	}
	return failure
}

var errChainLost error = rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedMaybe, "the command was part of a lost chain")

// reportChain records the followers that succeeded, as their own tasks would have.
func (t *task) reportChain() {
	if len(t.chain) == 0 {
		return
	}
	e, now := t.exec, t.exec.node.Clock()
	e.forwarded.Add(int32(len(t.chain)))
	if last := t.chain[len(t.chain)-1].record; !last.mayStayRemote() {
		e.recordResult(e.request.Commands[last.index].Function, t.value)
	}
	transit := time.Duration(now - t.attempt.start)
	for i := range t.chain {
		transit -= t.chain[i].run.Duration
	}
	previous := t.span
	for i := range t.chain {
		c := &t.chain[i]
		e.tryStart(c.record.index)
		e.engine.creditBudgets(e.origin.Quota)
		c.choice.Target.Health.Record(now, max(transit, 0)/time.Duration(1+len(t.chain))+c.run.Duration, route.Success, false)
		if previous != nil {
			o := outcome{node: t.node, reported: true}
			e.initOutcome(&o, c.record)
			*o.span = span{start: previous.end, end: previous.end.Add(c.run.Duration), argBytes: c.run.ArgumentBytes, resultBytes: c.run.ResultBytes}
			e.finishSpan(t.ctx, &o)
			previous = o.span
		}
	}
}

// finishChain handles the outcome of a task with followers. Its value is the result of the last one.
func (s *scheduler) finishChain(t *task) {
	o := t.outcome
	for i := 0; i < len(t.chain) && s.failure == nil && o.err == nil; i++ {
		s.mu.Lock()
		o.record.elided, o.record.idempotent = true, o.idempotent
		s.mu.Unlock()
		s.releaseInputs(o.index)
		s.progress.Done(o.index, func(int) {}) // the follower has already run
		s.initOutcome(&o, t.chain[i].record)
	}
	s.finishCommand(&o)
}
