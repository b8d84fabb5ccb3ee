package engine

import (
	"strconv"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/plan"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// The result of a fan-out is the list of its elements' results. Usually the coordinator encodes that list
// and treats it like any other result. But if some of the results are leased, the list exists only in
// parts: a consumer's arguments get a splice for each lease, so the data does not pass through the
// coordinator, and a lost element is recomputed alone.

// storeElement stores the result of an element, or its fallback.
func (s *scheduler) storeElement(f *fanOut, o *outcome) *rpcerr.Error {
	if s.applyFallback(s.ctx, o); o.err != nil {
		return o.err
	}
	size := int64(len(o.value.Bytes()))
	// Many small results add up to a list that no message could carry, so the later ones are leased too.
	hold := s.mayHold(o.record) && (size > s.node.Config.KeepBytes || f.inline > s.node.Config.MaxMessageBytes/2)
	if err := s.storeResult(o, hold); err != nil {
		return err
	}
	s.noteCopies(o)
	if lease := wire.LeaseOf(s.resultOf(o.record)); lease != nil {
		size, f.leased = lease.Size, true
		f.recomputable = f.recomputable || lease.Node != s.node.ID && s.idempotent(o.record)
	} else {
		f.inline += size
	}
	f.bytes += size
	return s.checkListSize(f)
}

// checkListSize fails a fan-out as soon as its list is too large for the response or for a consumer,
// rather than after all elements have run.
func (s *scheduler) checkListSize(f *fanOut) *rpcerr.Error {
	var err *rpcerr.Error
	switch limit := s.node.Config.MaxMessageBytes; {
	case f.record.wanted && f.bytes > limit:
		err = rpcerr.LimitError("message_bytes", limit, rpcerr.ExecutedYes,
			"the results of the first %d of %d elements exceed the message limit of %d bytes; return less or split the request",
			f.next-f.running, f.count, limit)
	case f.bytes > maxHeldFactor*limit && s.needsWholeList(f):
		err = heldLimitError("the results of the fan-out", maxHeldFactor*limit).WithExecuted(rpcerr.ExecutedYes)
	default:
		return nil
	}
	return err.At(f.command.Name, f.command.Function, s.node.Name())
}

// gather encodes the results of a fan-out as a list. None of them is a lease.
func (e *Execution) gather(f *fanOut) (codec.Value, *rpcerr.Error) {
	values := make([]codec.Value, f.count)
	for i := range values {
		values[i] = f.elements[i].result
	}
	v, err := e.plan.EncodeList(e.codec, values)
	if err != nil {
		return codec.Value{}, rpcerr.New(rpcerr.Internal, rpcerr.ExecutedYes, "cannot encode the results as a list: %w", err).
			At(f.command.Name, f.command.Function, e.node.Name())
	}
	return v, nil
}

// releaseElements releases the results and the memory of a fan-out's elements.
func (e *Execution) releaseElements(f *fanOut) {
	elements := f.elements
	for i := range elements {
		e.release(&elements[i])
	}
	e.engine.admission.AddBytes(e.origin.Quota, -int64(len(elements))*elementOverhead)
	e.mu.Lock()
	f.elements, f.items = nil, nil
	e.mu.Unlock()
}

// overrides returns the inputs of a call that the plan cannot resolve by itself, or nil if there are none.
func (e *Execution) overrides(call *intermediate) []*plan.Override {
	if call == nil || !e.graph.fansOut {
		return nil
	}
	bindings := e.plan.Steps[call.index].Bindings
	list := make([]*plan.Override, len(bindings))
	for n := range bindings {
		switch f := call.parent; {
		case bindings[n].Element:
			list[n] = e.item(call, &bindings[n])
		case f != nil && f.shared[n] != nil:
			list[n] = f.shared[n]
		case e.feeds(call.index, &bindings[n]):
			list[n] = e.feed(&bindings[n])
		default:
			list[n] = e.fanOutInput(&bindings[n])
		}
	}
	return list
}

// item returns the list item of an element of a map. b refers to the list.
func (e *Execution) item(element *intermediate, b *plan.Binding) *plan.Override {
	if source := e.graph.intermediates[b.From].fanOut; source != nil && source.leased {
		return e.elementInput(source, element.position, nil)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if element.position >= len(element.parent.items) {
		return new(plan.Override) // released
	}
	return &plan.Override{Part: plan.Part{Value: element.parent.items[element.position], OK: true}}
}

// fanOutInput returns the value of a binding to a fan-out's result. It returns nil if the plan can read
// that from the stored result.
func (e *Execution) fanOutInput(b *plan.Binding) *plan.Override {
	f := e.graph.intermediates[b.From].fanOut
	if f == nil {
		return nil
	}
	position, ok := f.position(b.Path)
	switch {
	case ok && f.failed[position]:
		v, _ := fallbackOf(f.command).Fallback.Get(b.Path[1:]...) // null if the fallback lacks the field
		return &plan.Override{Part: plan.Part{Value: v, OK: true}}
	case !f.leased:
		return nil
	case ok:
		return e.elementInput(f, position, b.Path[1:])
	case len(b.Path) > 0:
		return new(plan.Override)
	}
	elements, ok := make([]plan.Override, f.count), true
	for i := range elements {
		elements[i] = *e.elementInput(f, i, nil)
		ok = ok && elements[i].OK
	}
	return &plan.Override{Part: plan.Part{OK: ok}, Codec: e.codec, Elements: elements}
}

// position returns the element that the first step of path selects, if any.
func (f *fanOut) position(path []string) (int, bool) {
	if len(path) == 0 {
		return 0, false
	}
	n, err := strconv.Atoi(path[0])
	return n, err == nil && n >= 0 && n < f.count && strconv.Itoa(n) == path[0]
}

// elementInput returns the part at path of an element's result.
func (e *Execution) elementInput(f *fanOut, position int, path []string) *plan.Override {
	var v codec.Value
	e.mu.Lock()
	ok := position < len(f.elements)
	if ok {
		v = f.elements[position].result
	}
	e.mu.Unlock()
	switch {
	case wire.LeaseOf(v) != nil:
		return &plan.Override{Part: plan.Part{Value: v, OK: true}, Source: f.elementName(position), Path: path}
	case ok && len(path) > 0:
		return &plan.Override{Part: plan.PartAt(v, path)}
	}
	return &plan.Override{Part: plan.Part{Value: v, OK: ok}}
}

// extractShared returns the fields of inputs that all elements of a fan-out use, by binding. Looking them
// up per element would scan the input each time.
func (e *Execution) extractShared(index int) []*plan.Override {
	bindings := e.plan.Steps[index].Bindings
	bySource := make(map[int][]int)
	for n := range bindings {
		if b := &bindings[n]; !b.Element && len(b.Path) > 0 && e.fanOutInput(b) == nil {
			bySource[b.From] = append(bySource[b.From], n)
		}
	}
	shared := make([]*plan.Override, len(bindings))
	for from, numbers := range bySource {
		in := &e.graph.intermediates[from]
		v, leased := e.valueOf(in), wire.LeaseOf(e.resultOf(in)) != nil
		if wire.LeaseOf(v) != nil {
			continue
		}
		paths := make([][]string, len(numbers))
		for k, n := range numbers {
			paths[k] = bindings[n].Path
		}
		for k, part := range plan.Extract(v, paths) {
			if part.OK && (!leased || int64(len(part.Value.Bytes())) <= e.node.Config.KeepBytes) { // a node fetches a large one once
				shared[numbers[k]] = &plan.Override{Part: part}
			}
		}
	}
	return shared
}
