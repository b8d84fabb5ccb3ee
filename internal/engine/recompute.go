package engine

import (
	"context"
	"fmt"
	"sync"

	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// maxRemakes bounds how often a command is tried again because the node that held one of its
// inputs is gone. Each input counts by itself.
const maxRemakes = 3

// losses counts how often each input of a command was lost.
type losses map[int]int

// mayRemake notes a loss, and reports whether the input may be made again.
func (l *losses) mayRemake(input int) bool {
	if *l == nil {
		*l = make(losses)
	}
	(*l)[input]++
	return (*l)[input] <= maxRemakes
}

// recomputation is a lost result that is being made again.
type recomputation struct {
	done chan struct{}
	err  error // set before done is closed
}

// lostInput returns the command whose result a failed command has found lost, and the lease of
// that result. The lease is nil if the command failed for another reason.
func (e *Execution) lostInput(call *Call, err error) (index int, lease *wire.Lease) {
	if err == nil || e.Graph == nil {
		return 0, nil // only the coordinator can have an input made again
	}
	failure := rpcerr.From(err)
	name, ok := failure.Details[detailLostResult].(string)
	if !ok || failure.Executed == rpcerr.ExecutedYes { // a function's own error may have any details
		return 0, nil
	}
	for _, input := range e.Plan.Steps[call.Outcome.Index].Inputs {
		if e.Request.Commands[input].Name != name {
			continue
		}
		for i := range call.Splices {
			if s := &call.Splices[i]; s.Command == name {
				if lease := wire.LeaseOf(s.Value); lease != nil {
					return input, lease
				}
			}
		}
	}
	return 0, nil
}

// remakeAll has a lost input of a command made again. If its node can't be reached, the other
// inputs that this node held are made again at the same time.
func (e *Execution) remakeAll(ctx context.Context, index, input int, lost *wire.Lease) error {
	var running sync.WaitGroup
	defer running.Wait()
	if m := e.engine.cluster.ByID(lost.Node); lost.Node != e.Self.ID && (m == nil || m.Link() == nil) {
		slots := make(chan struct{}, e.Self.Config.MaxParallel)
		for _, other := range e.Plan.Steps[index].Inputs {
			lease := wire.LeaseOf(e.result(other))
			if other == input || lease == nil || lease.Node != lost.Node || !e.idempotent(other) {
				continue
			}
			slots <- struct{}{}
			running.Go(func() {
				defer func() { <-slots }()
				_ = e.recompute(ctx, other, lease) // the command that needs the result finds out
			})
		}
	}
	return e.recompute(ctx, input, lost)
}

// recompute has a result made again that was lost with its node, or was released. lost is its lease; nil
// if it had none. If that is being done already, remake waits for the end.
func (e *Execution) recompute(ctx context.Context, index int, lost *wire.Lease) error {
	in := &e.Graph.intermediates[index]
	e.mu.Lock()
	if wire.LeaseOf(e.Graph.results[index]) != lost || lost == nil && !in.released {
		e.mu.Unlock()
		return nil // it was made again for another consumer
	}
	job := in.remaking
	if job == nil {
		job = &recomputation{done: make(chan struct{})}
		in.remaking = job
		e.mu.Unlock()
		job.err = e.goexit(index) // stays if the function ends this goroutine: others wait for the job
		defer func() {
			e.mu.Lock()
			in.remaking = nil
			e.mu.Unlock()
			close(job.done)
		}()
		job.err = e.makeAgain(ctx, index, lost)
		return job.err
	}
	e.mu.Unlock()
	select {
	case <-job.done:
		return job.err
	case <-ctx.Done():
		return rpcerr.FromContext(ctx, rpcerr.ExecutedNo)
	}
}

// makeAgain runs a command a second time. Inputs that were released when the command had ended
// are made again before that.
func (e *Execution) makeAgain(ctx context.Context, index int, lost *wire.Lease) error {
	cmd, gone := &e.Request.Commands[index], "is not kept any more"
	if lost != nil {
		gone = fmt.Sprintf("was lost with node %q", e.engine.cluster.NodeName(lost.Node))
	}
	if !e.idempotent(index) {
		return rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo,
			"the result of %q %s, and its function %q is not idempotent: it is not run again", cmd.Name, gone, cmd.Function)
	}
	for _, input := range e.Plan.Steps[index].Inputs {
		e.mu.Lock()
		lease, released := wire.LeaseOf(e.Graph.results[input]), e.Graph.intermediates[input].released
		e.mu.Unlock()
		if released {
			if err := e.recompute(ctx, input, lease); err != nil {
				return err
			}
		}
	}
	e.Self.Counters.Add(observe.Recomputations, 1)
	o := &Outcome{Index: index, Again: true}
	e.perform(ctx, o)
	if o.Err != nil {
		failure := *o.Err
		failure.Executed = rpcerr.ExecutedYes // it ran the first time
		if failure.Code == rpcerr.NotFound || failure.Code == rpcerr.ResourceExhausted || failure.Code == rpcerr.Unavailable {
			failure.Code = rpcerr.Unavailable
			failure.Message = fmt.Sprintf("its result %s, and can't be made again: %s", gone, o.Err.Message)
		}
		return &failure
	}
	if lost != nil {
		e.engine.Release(lost) // its holder may only have been out of reach
	}
	if e := e.keepResult(index, o.Value); e != nil {
		return e
	}
	return nil
}
