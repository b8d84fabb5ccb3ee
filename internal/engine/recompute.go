package engine

import (
	"context"
	"fmt"
	"sync"

	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// maxRecomputations limits how often a command is retried because an input's holder is gone. Each input
// counts separately.
const maxRecomputations = 3

// losses counts how often each input of a command was lost.
type losses map[int]int

// record counts a loss and reports whether the input may be recomputed.
func (l *losses) record(input int) bool {
	if *l == nil {
		*l = make(losses)
	}
	(*l)[input]++
	return (*l)[input] <= maxRecomputations
}

// A recomputation is a rerun, in progress, of a command whose result was lost.
type recomputation struct {
	done chan struct{}
	err  error // set before done is closed
}

// lostInput returns the input that err reports as lost, and its lease. The lease is nil if the call
// failed for another reason.
func (e *Execution) lostInput(call *callState, err error) (index int, lease *wire.Lease) {
	if e.graph == nil {
		return 0, nil // only the coordinator can recompute an input
	}
	failure := rpcerr.From(err)
	name, ok := failure.Details[detailLostResult].(string)
	if !ok || failure.Executed == rpcerr.ExecutedYes { // a function's own error may have any details
		return 0, nil
	}
	for _, input := range e.plan.Steps[call.outcome.index].Inputs {
		if e.request.Commands[input].Name != name {
			continue
		}
		for i := range call.splices {
			if s := &call.splices[i]; s.Command == name {
				if lease := wire.LeaseOf(s.Value); lease != nil {
					return input, lease
				}
			}
		}
	}
	return 0, nil
}

// recomputeInputs recomputes a command's lost input. If its holder is unreachable, the other inputs on
// that node are recomputed concurrently.
func (e *Execution) recomputeInputs(ctx context.Context, index, input int, lost *wire.Lease) error {
	var running sync.WaitGroup
	defer running.Wait()
	if m := e.engine.cluster.ByID(lost.Node); lost.Node != e.node.ID && (m == nil || m.Link() == nil) {
		slots := make(chan struct{}, e.node.Config.MaxParallel)
		for _, other := range e.plan.Steps[index].Inputs {
			lease := wire.LeaseOf(e.result(other))
			if other == input || lease == nil || lease.Node != lost.Node || !e.idempotent(other) {
				continue
			}
			slots <- struct{}{}
			running.Go(func() {
				defer func() { <-slots }()
				_ = e.recompute(ctx, other, lease) // the consumer's retry reports a failure
			})
		}
	}
	return e.recompute(ctx, input, lost)
}

// recompute restores a lost or released result, or waits for a recomputation in progress. lost is the
// result's lease, or nil if it had none.
func (e *Execution) recompute(ctx context.Context, index int, lost *wire.Lease) error {
	in := &e.graph.intermediates[index]
	e.mu.Lock()
	if wire.LeaseOf(e.graph.results[index]) != lost || lost == nil && !in.released {
		e.mu.Unlock()
		return nil // already recomputed for another consumer
	}
	pending := in.recomputation
	if pending == nil {
		pending = &recomputation{done: make(chan struct{})}
		in.recomputation = pending
		e.mu.Unlock()
		pending.err = e.goexitError(index) // what waiters see after runtime.Goexit
		defer func() {
			e.mu.Lock()
			in.recomputation = nil
			e.mu.Unlock()
			close(pending.done)
		}()
		pending.err = e.rerun(ctx, index, lost)
		return pending.err
	}
	e.mu.Unlock()
	select {
	case <-pending.done:
		return pending.err
	case <-ctx.Done():
		return rpcerr.FromContext(ctx, rpcerr.ExecutedNo)
	}
}

// rerun runs a command again, after recomputing those of its inputs that were released.
func (e *Execution) rerun(ctx context.Context, index int, lost *wire.Lease) error {
	cmd, gone := &e.request.Commands[index], "was already released"
	if lost != nil {
		gone = fmt.Sprintf("was lost with node %q", e.engine.cluster.NodeName(lost.Node))
	}
	if !e.idempotent(index) {
		return rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo,
			"result of %q %s and cannot be recomputed: function %q is not idempotent", cmd.Name, gone, cmd.Function)
	}
	for _, input := range e.plan.Steps[index].Inputs {
		e.mu.Lock()
		lease, released := wire.LeaseOf(e.graph.results[input]), e.graph.intermediates[input].released
		e.mu.Unlock()
		if released {
			if err := e.recompute(ctx, input, lease); err != nil {
				return err
			}
		}
	}
	e.node.Counters.Add(observe.Recomputations, 1)
	o := &outcome{index: index, recomputed: true}
	e.runCommand(ctx, o)
	if o.err != nil {
		failure := *o.err
		failure.Executed = rpcerr.ExecutedYes // it ran the first time
		if failure.Code == rpcerr.NotFound || failure.Code == rpcerr.ResourceExhausted || failure.Code == rpcerr.Unavailable {
			failure.Code = rpcerr.Unavailable
			failure.Message = fmt.Sprintf("result %s and cannot be recomputed: %s", gone, o.err.Message)
		}
		return &failure
	}
	if lost != nil {
		e.engine.releaseLease(lost) // its holder may only have been unreachable
	}
	if err := e.storeResult(index, o.value); err != nil {
		return err
	}
	return nil
}
