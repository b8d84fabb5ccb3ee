package dataflow

import (
	"sync/atomic"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/plan"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// elementOverhead approximates the memory of one element in bytes, without its argument and result.
const elementOverhead = 192

// NewList expands the fan-out of a prepared consumer into its elements: one call per shard or, for a map, one per item of the list
// that the command maps over. The elements count against the client's quota until the list is released. Inputs and a
// routing key that are the same for all elements are looked up here, once.
//
// NewList returns a list even with an error, so that the fan-out can end in the usual way. That list is empty.
// failure is an earlier error of the expansion, or nil.
func (c *Consumer) NewList(shards []string, failure *rpcerr.Error) (l *List, err *rpcerr.Error) {
	t, r, err := c.table, c.Record, failure
	step := &t.job.Plan.Steps[r.Index]
	count := len(shards)
	var items []codec.Value
	if step.List != nil && err == nil {
		items, count, err = reference{t, step.List}.items()
	}
	if err == nil {
		reserved := reserveElements(&t.elements, count)
		if !reserved {
			err = plan.TooManyElements()
			if step.List != nil {
				err = reference{t, step.List}.attribute(err)
			}
			shards = nil
		}
	}
	l = &List{table: t, names: plan.Elements{Command: c.Command, Shards: shards}, record: r, failed: make(map[int]bool)}
	if err == nil {
		l.count = count
		l.items = items
		l.shared = sharedInputs(t, step)
	}
	if key := step.Key; key != nil && !key.Element {
		l.key = reference{t, key}.read()
	}
	l.elements = make([]Record, l.count)
	for i := range l.elements {
		l.elements[i] = Record{Index: r.Index, parent: l, position: i}
	}
	t.job.Admission.AddBytes(t.job.Origin.Quota, int64(l.count)*elementOverhead)
	t.mu.Lock()
	defer t.mu.Unlock()
	r.list = l
	return l, err
}

// reserveElements adds n to a request's total of elements. If the total would exceed the limit, it changes nothing and
// reports false. Several fan-outs may be expanding concurrently.
func reserveElements(total *atomic.Int64, n int) bool {
	for {
		before := total.Load()
		if before+int64(n) > wire.MaxElements {
			return false
		}
		if total.CompareAndSwap(before, before+int64(n)) {
			return true
		}
	}
}

// items returns the items of the list to map over, and their number. If the list is the result of another fan-out with
// leased elements, the data is not at hand, and only the number is returned. A missing list is an error, except in a
// fallback, which need not have the fields of a real result.
func (r reference) items() (items []codec.Value, count int, _ *rpcerr.Error) {
	if source := r.table.records[r.From].list; source != nil && source.leased {
		return nil, source.count, nil
	}
	part := r.read()
	if err := part.Err(); err != nil {
		return nil, 0, r.unusable("cannot map over %s: %v", r, err)
	}
	if !part.OK && !r.isFallback() {
		return nil, 0, r.unusable("cannot map over %s: no such field%s", r, plan.OmittedHint)
	}
	items, tooMany, ok := plan.Split(part.Value, wire.MaxElements)
	switch {
	case tooMany:
		return nil, 0, r.attribute(plan.TooManyElements())
	case !ok:
		return nil, 0, r.unusable("cannot map over %s: not a list", r)
	}
	return items, len(items), nil
}

// sharedInputs looks up the fields of inputs that all elements of a fan-out use. Looking them up per element would scan
// the input each time. The result has one entry per binding of step, which is nil if each element must resolve the
// binding itself.
func sharedInputs(t *Table, step *plan.Step) []*plan.Override {
	shared := make([]*plan.Override, len(step.Bindings))
	// Group the bindings by input, so that one scan finds all fields of an input.
	bySource := make(map[int][]int)
	for n := range step.Bindings {
		b := &step.Bindings[n]
		source := t.records[b.From].list
		if b.Merges() && !source.leased { // a lease may be replaced, so each element looks up the current ones
			shared[n] = source.parts(b)
		}
		if b.Element || len(b.Path) == 0 {
			continue // the value differs per element, or is a whole result and needs no lookup
		}
		// A path into a failed element's fallback, or into a list with leased elements, is resolved for each element.
		inStoredResult := source == nil || source.input(b.Path, b.Default) == nil
		if inStoredResult {
			bySource[b.From] = append(bySource[b.From], n)
		}
	}
	for from, bindings := range bySource {
		// For a result that is leased on this node, Value may return the data, while Result returns the lease.
		v := t.Value(from)
		leased := wire.LeaseOf(t.Result(from)) != nil
		if wire.LeaseOf(v) != nil {
			continue // the table has only the lease, not the data
		}
		paths := make([][]string, len(bindings))
		for k, n := range bindings {
			paths[k] = step.Bindings[n].Path
		}
		for k, part := range plan.Extract(v, paths) {
			if b := &step.Bindings[bindings[k]]; !part.OK && b.Default != nil {
				part = t.field(b)
			}
			// A large field of a leased result is not sent with every element, because each node can fetch it once.
			betterFetched := leased && int64(len(part.Value.Bytes())) > t.job.Node.Config.KeepBytes
			if part.OK && !betterFetched {
				shared[bindings[k]] = &plan.Override{Part: part}
			}
		}
	}
	return shared
}
