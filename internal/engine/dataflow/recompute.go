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

// A recomputer restores lost results. The first consumer that misses one reruns its command, and the others wait. It
// is safe for concurrent use.
type recomputer struct {
	table    *Table
	rerunner Rerunner

	mu      sync.Mutex                 // acquired before Table.mu
	pending map[*Record]*recomputation // nil before the first
}

// A recomputation is a rerun, in progress, of a command whose result was lost.
type recomputation struct {
	done chan struct{}

	// Set before done is closed.
	err       error
	abandoned bool // the consumer that ran it gave up, so err says nothing about the result
}

// recomputeWith recomputes a consumer's lost input. If its holder is unreachable, the consumer's other inputs on
// that node are recomputed concurrently.
func (c *recomputer) recomputeWith(ctx context.Context, input *Record, lost *wire.Lease, others func() []*Record) error {
	j := c.table.job
	if m := c.table.leases.Cluster.ByID(lost.Node); lost.Node == j.Node.ID || m != nil && m.Link() != nil {
		return c.recompute(ctx, input, lost)
	}
	helpers := 0
	finished := make(chan struct{}, j.Node.Config.MaxParallel)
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
		if seen[other] || lease == nil || lease.Node != lost.Node || !state.idempotent {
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

// join returns the recomputation of a result, or nil if it needs none. first says that the caller must lead it.
func (c *recomputer) join(r *Record, lost *wire.Lease) (pending *recomputation, first bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if state := c.table.get(r); state.lease() != lost || lost == nil && !state.released {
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

// lead runs a recomputation, and passes its outcome to those who wait.
func (c *recomputer) lead(ctx context.Context, r *Record, lost *wire.Lease, pending *recomputation) error {
	pending.err = c.table.job.GoexitError(r.Index) // what waiters see after runtime.Goexit
	defer func() {
		c.mu.Lock()
		delete(c.pending, r)
		c.mu.Unlock()
		close(pending.done)
	}()
	pending.err = c.restore(ctx, r, lost)
	if pending.err != nil {
		_, limited := ctx.Deadline() // another node may report the timeout before the timer here has fired
		pending.abandoned = ctx.Err() != nil || limited && rpcerr.From(pending.err).Code == rpcerr.DeadlineExceeded
	}
	return pending.err
}

// restore makes a result available again: from its holder if that still has it, and otherwise by a rerun.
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

// rerun runs a command again, after recomputing those of its inputs that were released. gone is nil if its own result
// was released too.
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
		failure := o.Err.WithExecuted(rpcerr.ExecutedYes) // it ran the first time
		if failure.Code == rpcerr.NotFound || failure.Code == rpcerr.ResourceExhausted || failure.Code == rpcerr.Unavailable {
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
