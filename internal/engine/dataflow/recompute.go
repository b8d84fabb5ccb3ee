package dataflow

import (
	"context"
	"fmt"
	"sync"

	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// A Rerunner runs a command or an element again, on the calling goroutine.
type Rerunner interface {
	Rerun(ctx context.Context, r *Record) Outcome
}

// A recomputer restores lost results by running their commands again. It is safe for concurrent use.
//
// The first consumer that misses a result becomes the leader of its recomputation. The leader confirms the loss,
// recomputes any inputs that were already released, and reruns the command. Other consumers wait and share the outcome.
// But if the leader is canceled or times out, a waiting consumer takes over, because it may have more time.
type recomputer struct {
	table    *Table
	rerunner Rerunner

	mu      sync.Mutex                 // mu is acquired before Table.mu
	pending map[*Record]*recomputation // the recomputations in progress; allocated on first use
}

// A recomputation is a rerun, in progress, of a command whose result was lost.
type recomputation struct {
	done chan struct{}

	// The leader sets these fields before it closes done.
	err       error
	abandoned bool // the leader was canceled or timed out, so err does not apply to other consumers
}

// recomputeInputs recomputes a consumer's lost input. others returns all inputs of the consumer.
//
// If this node has no connection to the holder, the other inputs on that holder are probably lost too. Rather than find
// them one failed dispatch at a time, up to Config.MaxParallel helper goroutines recompute the idempotent ones
// concurrently. The error concerns only input.
func (c *recomputer) recomputeInputs(ctx context.Context, input *Record, lost *wire.Lease, others func() []*Record) error {
	j := c.table.job
	holder := c.table.leases.Cluster.ByID(lost.Node)
	reachable := lost.Node == j.Node.ID || (holder != nil && holder.Link() != nil)
	if reachable {
		return c.recompute(ctx, input, lost)
	}
	helpers := 0
	finished := make(chan struct{}, j.Node.Config.MaxParallel)
	// awaitHelpers waits until at most the given number of helpers still run.
	awaitHelpers := func(remaining int) {
		for ; helpers > remaining; helpers-- {
			j.Waits.Wait(context.WithoutCancel(ctx), job.Until{Event: finished, Sibling: true})
		}
	}
	defer awaitHelpers(0)
	seen := map[*Record]bool{input: true}
	for _, other := range others() {
		state := c.table.get(other)
		lease := state.lease()
		sameHolder := lease != nil && lease.Node == lost.Node
		if seen[other] || !sameHolder || !state.idempotent {
			continue
		}
		seen[other] = true
		awaitHelpers(cap(finished) - 1)
		helpers++
		j.Waits.Enter()
		go func() {
			defer func() { finished <- struct{}{} }()
			defer j.Waits.Leave()
			_ = c.recompute(ctx, other, lease) // the consumer's retry reports a failure
		}()
	}
	return c.recompute(ctx, input, lost)
}

// recompute restores a lost or released result, or waits for a recomputation in progress. lost is the
// result's lease, or nil if it had none.
func (c *recomputer) recompute(ctx context.Context, r *Record, lost *wire.Lease) error {
	for {
		pending, first := c.join(r, lost)
		switch {
		case pending == nil:
			return nil // already recomputed for another consumer
		case first:
			return c.lead(ctx, r, lost, pending)
		}
		c.table.job.Waits.Wait(ctx, job.Until{Event: pending.done, Sibling: true})
		if ctx.Err() != nil {
			return rpcerr.FromContext(ctx, rpcerr.ExecutedNo)
		}
		if !pending.abandoned {
			return pending.err
		}
	}
}

// join returns the recomputation of a result, or nil if the result has been restored already. first reports that the
// recomputation is new, and the caller must lead it.
func (c *recomputer) join(r *Record, lost *wire.Lease) (pending *recomputation, first bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	state := c.table.get(r)
	leaseReplaced := state.lease() != lost
	valueRestored := lost == nil && !state.released
	if leaseReplaced || valueRestored {
		return nil, false
	}
	if pending := c.pending[r]; pending != nil {
		return pending, false
	}
	if c.pending == nil {
		c.pending = make(map[*Record]*recomputation)
	}
	c.pending[r] = &recomputation{done: make(chan struct{})}
	return c.pending[r], true
}

// lead runs a recomputation, and passes its outcome to the waiting consumers.
func (c *recomputer) lead(ctx context.Context, r *Record, lost *wire.Lease, pending *recomputation) error {
	pending.err = c.table.job.GoexitError(r.Index) // the outcome if runtime.Goexit keeps restore from returning
	defer func() {
		c.mu.Lock()
		delete(c.pending, r)
		c.mu.Unlock()
		close(pending.done)
	}()
	pending.err = c.restore(ctx, r, lost)
	if pending.err != nil {
		// Another node may report the leader's timeout before the timer of ctx has fired.
		_, hasDeadline := ctx.Deadline()
		pending.abandoned = ctx.Err() != nil || (hasDeadline && rpcerr.From(pending.err).Code == rpcerr.DeadlineExceeded)
	}
	return pending.err
}

// restore makes a result available again. It reruns the command only if the result was released, or if confirmLoss
// finds that the result is gone.
func (c *recomputer) restore(ctx context.Context, r *Record, lost *wire.Lease) error {
	t := c.table
	if t.get(r).released {
		return c.rerun(ctx, r, nil)
	}
	confirmed := t.confirmLoss(ctx, r, lost)
	switch {
	case confirmed == nil:
		return nil
	case ctx.Err() != nil:
		return rpcerr.FromContext(ctx, rpcerr.ExecutedNo)
	}
	return c.rerun(ctx, r, confirmed)
}

// rerun runs a command again and stores its result, after recomputing any of its inputs that were released. It fails
// unless the command is idempotent and has no successor, which is a command that is explicitly ordered after it. gone
// describes the loss for error messages, and is nil if the result was released instead of lost.
func (c *recomputer) rerun(ctx context.Context, r *Record, gone *loss) error {
	t := c.table
	cmd := t.command(r)
	if !t.get(r).idempotent {
		reason := fmt.Sprintf("function %q is not idempotent", cmd.Function)
		if len(t.job.Plan.Steps[r.Index].Successors()) > 0 {
			reason = "another command must run after it"
		}
		return rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "result of %q %s and cannot be recomputed: %s", cmd.Name, gone, reason).
			WithDetail(rpcerr.DetailLostResult, cmd.Name)
	}
	for _, index := range t.job.Plan.Steps[r.Index].Inputs {
		input := &t.records[index]
		if state := t.get(input); state.released {
			if err := c.recompute(ctx, input, state.lease()); err != nil {
				return err
			}
		}
	}
	t.job.Node.Counters.Add(observe.Recomputations, 1)
	o := c.rerunner.Rerun(ctx, r)
	if o.Err != nil {
		failure := o.Err.WithExecuted(rpcerr.ExecutedYes) // the command ran the first time
		switch failure.Code {
		case rpcerr.NotFound, rpcerr.ResourceExhausted, rpcerr.Unavailable:
			// No provider could take the rerun, so report the loss as the cause.
			failure.Code = rpcerr.Unavailable
			failure.Message = fmt.Sprintf("result %s and cannot be recomputed: %s", gone, o.Err.Message)
		}
		return failure
	}
	if err := t.put(&o, t.shouldHold(&o)); err != nil {
		return err
	}
	return nil
}
