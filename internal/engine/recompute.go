package engine

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// maxRecomputations limits how often a command is retried because an input's holder is gone. Each input
// counts separately.
const maxRecomputations = 3

// losses counts how often each input of a command was lost.
type losses map[*intermediate]int

// record counts a loss and reports whether the input may be recomputed.
func (l *losses) record(input *intermediate) bool {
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
func (e *Execution) lostInput(call *callState, err error) (*intermediate, *wire.Lease) {
	if call == nil {
		return nil, nil
	}
	failure := rpcerr.From(err)
	name, ok := failure.Details[detailLostResult].(string)
	if !ok || failure.Executed == rpcerr.ExecutedYes { // a function's own error may have any details
		return nil, nil
	}
	i := slices.IndexFunc(call.splices, func(s wire.Splice) bool { return s.Command == name && wire.LeaseOf(s.Value) != nil })
	if i < 0 {
		return nil, nil
	}
	for _, in := range e.inputsOf(call.outcome.record) {
		if e.nameOf(in) == name {
			return in, wire.LeaseOf(call.splices[i].Value)
		}
	}
	return nil, nil
}

// inputsOf returns the results that a call's arguments refer to, possibly with duplicates. Of a fan-out it
// returns only the elements that the call uses, so recovering all calls of a map takes linear time.
func (e *Execution) inputsOf(call *intermediate) (list []*intermediate) {
	e.mu.Lock()
	defer e.mu.Unlock()
	bindings := e.plan.Steps[call.index].Bindings
	for n := range bindings {
		b := &bindings[n]
		input := &e.graph.intermediates[b.From]
		f := input.fanOut
		if f == nil || !f.leased {
			list = append(list, input)
			continue
		}
		position, one := call.position, b.Element
		if !one {
			position, one = f.position(b.Path)
		}
		if !one {
			input.eachResult(func(in *intermediate) { list = append(list, in) })
		} else if position < len(f.elements) {
			list = append(list, &f.elements[position])
		}
	}
	return list
}

// nameOf returns the name of a command or an element.
func (e *Execution) nameOf(in *intermediate) string {
	if in.parent != nil {
		return in.parent.elementName(in.position)
	}
	return e.request.Commands[in.index].Name
}

// recomputeInputs recomputes a command's lost input. If its holder is unreachable, the other inputs on
// that node are recomputed concurrently.
func (e *Execution) recomputeInputs(ctx context.Context, o *outcome, input *intermediate, lost *wire.Lease) error {
	var running sync.WaitGroup
	defer running.Wait()
	if m := e.engine.cluster.ByID(lost.Node); lost.Node != e.node.ID && (m == nil || m.Link() == nil) {
		slots := make(chan struct{}, e.node.Config.MaxParallel)
		seen := map[*intermediate]bool{input: true}
		for _, other := range e.inputsOf(o.record) {
			lease := wire.LeaseOf(e.resultOf(other))
			if seen[other] || lease == nil || lease.Node != lost.Node || !e.idempotent(other) {
				continue
			}
			seen[other] = true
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
func (e *Execution) recompute(ctx context.Context, in *intermediate, lost *wire.Lease) error {
	e.mu.Lock()
	if wire.LeaseOf(in.result) != lost || lost == nil && !in.released {
		e.mu.Unlock()
		return nil // already recomputed for another consumer
	}
	pending := in.recomputation
	if pending == nil {
		pending = &recomputation{done: make(chan struct{})}
		in.recomputation = pending
		e.mu.Unlock()
		pending.err = e.goexitError(in.index) // what waiters see after runtime.Goexit
		defer func() {
			e.mu.Lock()
			in.recomputation = nil
			e.mu.Unlock()
			close(pending.done)
		}()
		pending.err = e.rerun(ctx, in, lost)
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
func (e *Execution) rerun(ctx context.Context, in *intermediate, lost *wire.Lease) error {
	o := e.newTask(ctx, in)
	cmd, gone := o.command, "was already released"
	if lost != nil {
		gone = fmt.Sprintf("was lost with node %q", e.engine.cluster.NodeName(lost.Node))
	}
	if !e.idempotent(in) {
		return rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo,
			"result of %q %s and cannot be recomputed: function %q is not idempotent", cmd.Name, gone, cmd.Function).
			WithDetail(detailLostResult, cmd.Name)
	}
	for _, index := range e.plan.Steps[in.index].Inputs {
		input := &e.graph.intermediates[index]
		e.mu.Lock()
		lease, released := wire.LeaseOf(input.result), input.released
		e.mu.Unlock()
		if released {
			if err := e.recompute(ctx, input, lease); err != nil {
				return err
			}
		}
	}
	e.node.Counters.Add(observe.Recomputations, 1)
	o.recomputed, o.waits = true, true
	if o.advance(); o.err != nil {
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
	if err := e.storeResult(&o.outcome, e.shouldHold(in, o.value)); err != nil {
		return err
	}
	return nil
}
