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

// A retention decides when results are released: after their last consumer, unless they may be needed to recompute
// another. Only the scheduler's goroutine uses it.
type retention struct {
	table    *Table
	retained []int // results without consumers, kept for recomputation
}

// noteCopies records that the node that ran a call may have cached its leased inputs.
func (r *retention) noteCopies(o *Outcome) {
	t := r.table
	for _, index := range t.job.Plan.Steps[o.Record.Index].Inputs {
		input := &t.records[index]
		lease := wire.LeaseOf(t.Result(index))
		fetched := lease != nil && o.Node != lease.Node || input.list != nil && input.list.leased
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
	if r.needed(index) {
		r.retained = append(r.retained, index)
		return
	}
	r.table.release(&r.table.records[index])
}

// needed reports whether to retain a result because a consumer may have to run again. A
// large result is retained only if it cannot be recomputed itself.
func (r *retention) needed(index int) bool {
	t := r.table
	state := t.get(&t.records[index])
	budget := maxVisits
	switch lease := state.lease(); {
	case state.elided:
		return false // there is nothing to retain
	case lease == nil:
		return r.consumerMayRerun(index, &budget) || budget < 0
	case lease.Node != t.job.Node.ID && state.idempotent:
		return false // its own inputs were retained
	case lease.Node == t.job.Node.ID && r.reproducible(index, &budget):
		return false
	}
	budget = maxVisits
	return r.consumerMayRerun(index, &budget)
}

// reproducible reports whether a result can be recomputed without any retained input. None is retained for
// a result on this node, which cannot be lost. Each visit decrements budget.
func (r *retention) reproducible(index int, budget *int) bool {
	t := r.table
	*budget--
	if *budget < 0 || !t.get(&t.records[index]).idempotent {
		return false
	}
	return !slices.ContainsFunc(t.job.Plan.Steps[index].Inputs, func(input int) bool { return !r.reproducible(input, budget) })
}

// consumerMayRerun reports whether a consumer of a result may have to run again, because another node
// holds its output. Each visit decrements budget.
func (r *retention) consumerMayRerun(index int, budget *int) bool {
	t := r.table
	for _, consumer := range t.job.Plan.Steps[index].Consumers {
		*budget--
		if *budget < 0 {
			return false
		}
		t.mu.Lock() // a fan-out may be expanding
		state, list := t.records[consumer].stored, t.records[consumer].list
		t.mu.Unlock()
		lease := state.lease()
		remote := state.elided || lease != nil && lease.Node != t.job.Node.ID
		mayRerun := remote && state.idempotent || list != nil && list.recomputable
		if mayRerun && (!state.released || r.consumerMayRerun(consumer, budget)) {
			return true
		}
	}
	return false
}
