package dataflow

import (
	"slices"

	"github.com/mpreg/mpreg/internal/wire"
)

const (
	// maxRechecks limits how many retained results are rechecked per finished command. There may be thousands.
	maxRechecks = 8

	// maxVisits limits how many results one decision examines.
	maxVisits = 64
)

// A retention decides when results are released. Only the scheduler's goroutine uses it.
//
// Normally a result is released when its last consumer has finished. Table.release still keeps what the response needs.
// But a finished consumer may have to run again, if its own result is on another node and is lost there. Take the graph
// a -> b -> c, where the result of a is small and that of b is leased on another node. Recomputing b would need a, so a
// is retained until b is released.
//
// Retained results wait in a queue, and each command that finishes rechecks a few of them. [Table.Close] releases
// whatever remains.
type retention struct {
	table    *Table
	retained []int // the queue of retained results, as command indexes
}

// noteCopies records that the node that ran a call may have cached the call's leased inputs. When an input is released,
// that node is notified as well as the holder.
func (r *retention) noteCopies(o *Outcome) {
	t := r.table
	for _, index := range t.job.Plan.Steps[o.Record.Index].Inputs {
		input := &t.records[index]
		lease := wire.LeaseOf(t.Result(index))
		heldElsewhere := lease != nil && o.Node != lease.Node
		fetched := heldElsewhere || (input.list != nil && input.list.leased)
		if fetched && o.Node != "" && !slices.Contains(input.cachedAt, o.Node) {
			input.cachedAt = append(input.cachedAt, o.Node)
		}
	}
}

// releaseInputs releases the inputs of a successful command, except those that another command or a
// recomputation may need.
func (r *retention) releaseInputs(command int) {
	for _, index := range r.table.job.Plan.Steps[command].Inputs {
		input := &r.table.records[index]
		input.consumers--
		if input.consumers == 0 {
			r.releaseUnused(index)
		}
	}
	for range min(len(r.retained), maxRechecks) { // a released result may have been the reason to keep another
		first := r.retained[0]
		r.retained = r.retained[1:]
		r.releaseUnused(first)
	}
}

// releaseUnused releases a result that has no consumers left, or retains it for recomputation.
func (r *retention) releaseUnused(index int) {
	if r.shouldRetain(index) {
		r.retained = append(r.retained, index)
		return
	}
	r.table.release(&r.table.records[index])
}

// shouldRetain reports whether to retain a result whose consumers have all finished. A result is retained if a consumer
// may have to run again. A leased result is large, so it is retained only if it also cannot be recomputed itself.
//
// If the search for such a consumer exceeds maxVisits, a small result is retained to be safe, and a leased result is
// released.
func (r *retention) shouldRetain(index int) bool {
	t := r.table
	state := t.get(&t.records[index])
	budget := maxVisits
	switch lease := state.lease(); {
	case state.elided:
		return false // the result stayed inside a chain, so there is nothing to retain
	case lease == nil:
		mayRerun := r.consumerMayRerun(index, &budget)
		undecided := budget < 0
		return mayRerun || undecided
	case lease.Node != t.job.Node.ID && state.idempotent:
		return false // a remote result can be recomputed, because its own inputs are retained for that
	case lease.Node == t.job.Node.ID:
		if r.reproducible(index, &budget) {
			return false
		}
	}
	budget = maxVisits
	return r.consumerMayRerun(index, &budget)
}

// reproducible reports whether a result can be recomputed from scratch: its command and all direct and indirect inputs
// are idempotent. A result on this node needs this stricter test, because it cannot be lost and so no inputs are
// retained for it. Each visit decrements budget, and the answer is false once budget is negative.
func (r *retention) reproducible(index int, budget *int) bool {
	t := r.table
	*budget--
	if *budget < 0 || !t.get(&t.records[index]).idempotent {
		return false
	}
	return !slices.ContainsFunc(t.job.Plan.Steps[index].Inputs, func(input int) bool { return !r.reproducible(input, budget) })
}

// consumerMayRerun reports whether a consumer of a result may have to run again. That takes an idempotent consumer
// whose own result did not come to this node. If the consumer's result is already released, it matters only if one of
// its consumers may run again in turn. Each visit decrements budget, and the answer is false once budget is negative.
func (r *retention) consumerMayRerun(index int, budget *int) bool {
	t := r.table
	for _, consumer := range t.job.Plan.Steps[index].Consumers {
		*budget--
		if *budget < 0 {
			return false
		}
		t.mu.Lock() // a fan-out may be expanding
		state := t.records[consumer].stored
		list := t.records[consumer].list
		t.mu.Unlock()
		lease := state.lease()
		remote := state.elided || (lease != nil && lease.Node != t.job.Node.ID)
		recomputable := (remote && state.idempotent) || (list != nil && list.recomputable)
		if !recomputable {
			continue
		}
		if !state.released || r.consumerMayRerun(consumer, budget) {
			return true
		}
	}
	return false
}
