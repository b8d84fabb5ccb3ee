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

// NewList creates the elements of a fan-out command: one per shard, or per item of the list that it maps over. They
// count against the client's quota. After an error, the list is empty.
func (t *Table) NewList(r *Record, shards []string) (l *List, err *rpcerr.Error) {
	step := &t.job.Plan.Steps[r.Index]
	count := len(shards)
	var items []codec.Value
	if step.List != nil {
		items, count, err = reference{t, step.List}.items()
	}
	if err == nil && !reserveElements(&t.elements, count) {
		err = plan.TooManyElements()
		shards = nil
	}
	l = &List{table: t, names: plan.Elements{Command: t.command(r), Shards: shards}, record: r, failed: make(map[int]bool)}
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

// reserveElements adds n to a request's elements, unless they would exceed the limit.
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

// items returns the items of the list to map over. For the leased result of another fan-out it only counts them.
func (r reference) items() (items []codec.Value, count int, _ *rpcerr.Error) {
	if err := r.table.fallbacks.inputError(r.From); err != nil {
		return nil, 0, err
	}
	if source := r.table.records[r.From].list; source != nil && source.leased {
		return nil, source.count, nil
	}
	part := r.read()
	if err := part.Err(); err != nil {
		return nil, 0, rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo, "cannot map over %s: %v", r, err)
	}
	if !part.OK && !r.isFallback() {
		return nil, 0, rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo, "cannot map over %s: no such field%s", r, plan.OmittedHint)
	}
	items, tooMany, ok := plan.Split(part.Value, wire.MaxElements)
	switch {
	case tooMany:
		return nil, 0, plan.TooManyElements()
	case !ok:
		return nil, 0, rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo, "cannot map over %s: not a list", r)
	}
	return items, len(items), nil
}

// sharedInputs returns the fields of inputs that all elements of a fan-out use, by binding. Looking them
// up per element would scan the input each time.
func sharedInputs(t *Table, step *plan.Step) []*plan.Override {
	bySource := make(map[int][]int)
	for n := range step.Bindings {
		b := &step.Bindings[n]
		if b.Element || len(b.Path) == 0 {
			continue
		}
		if source := t.records[b.From].list; source == nil || source.input(b.Path, b.Default) == nil {
			bySource[b.From] = append(bySource[b.From], n)
		}
	}
	shared := make([]*plan.Override, len(step.Bindings))
	for from, numbers := range bySource {
		v := t.Value(from)
		leased := wire.LeaseOf(t.Result(from)) != nil
		if wire.LeaseOf(v) != nil {
			continue
		}
		paths := make([][]string, len(numbers))
		for k, n := range numbers {
			paths[k] = step.Bindings[n].Path
		}
		for k, part := range plan.Extract(v, paths) {
			if b := &step.Bindings[numbers[k]]; !part.OK && b.Default != nil {
				part = t.field(b)
			}
			if part.OK && (!leased || int64(len(part.Value.Bytes())) <= t.job.Node.Config.KeepBytes) { // a node fetches a large one once
				shared[numbers[k]] = &plan.Override{Part: part}
			}
		}
	}
	return shared
}
