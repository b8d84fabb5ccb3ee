package engine

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/plan"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// A fan-out is a command that calls its function once per element: a shard, or an item of a list. It is
// one step of the plan, and is expanded when its inputs are ready. The scheduler starts the elements as
// slots become free, and each runs like any other command. Their results form a list; see gather.go.

// elementOverhead approximates the memory of one element in bytes, without its argument and result.
const elementOverhead = 192

// A fanOut is an expanded fan-out command.
type fanOut struct {
	// Immutable after expand.
	record   *intermediate // of the command
	command  *wire.Command
	count    int
	shards   []string         // one per element; nil in a map
	missing  []wire.LeftOut   // shards and patterns that have no element
	shared   []*plan.Override // by binding: parts of inputs that all elements use, or nil
	key      plan.Part        // the routing key, if all elements take the same one from a result
	ctx      context.Context  // of the elements
	cancel   context.CancelCauseFunc
	endTrace func(error)

	// Cleared under Execution.mu once no element can run again.
	elements []intermediate
	items    []codec.Value // the list to map over; nil if it is the leased result of another fan-out

	// Written only by the scheduler, until the fan-out has ended.
	next, running int
	succeeded     bool         // some element has returned a result
	bytes, inline int64        // size of all results, and of those that are not leased
	leased        bool         // some result is a lease, so the list exists only in parts
	recomputable  bool         // some result is on another node and can be recomputed
	failed        map[int]bool // elements whose result is the fallback
	failure       *outcome     // the element that failed the command, if that is implicitly optional
	fed           bool         // the list is too large for an argument, but all consumers take it as a stream
	ended         bool
}

// expand determines the elements of the fan-out command of o, and stores them in its record.
func (e *Execution) expand(ctx context.Context, o *outcome) {
	f := &fanOut{record: o.record, command: o.command, failed: make(map[int]bool)}
	e.beginSpan(o)
	ctx, f.endTrace = e.traceCommand(ctx, o)
	var err *rpcerr.Error
	if list := e.plan.Steps[o.index].List; list != nil {
		err = e.findItems(f, list)
	} else {
		err = e.findShards(ctx, f)
	}
	if err == nil && !e.graph.reserveElements(f.count) {
		err = tooManyElements()
	}
	if err != nil {
		o.err, f.count, f.shards, f.items = err.At(o.command.Name, o.command.Function, e.node.Name()), 0, nil, nil
		e.finishSpan(ctx, o)
	}
	f.elements, f.shared = make([]intermediate, f.count), e.extractShared(o.index)
	if key := e.plan.Steps[o.index].Key; key != nil && !key.Element {
		f.key = e.inspect(key)
	}
	for i := range f.elements {
		f.elements[i] = intermediate{index: o.index, parent: f, position: i}
	}
	e.engine.admission.AddBytes(e.origin.Quota, int64(f.count)*elementOverhead)
	f.ctx, f.cancel = context.WithCancelCause(ctx)
	e.mu.Lock()
	o.record.fanOut = f
	e.mu.Unlock()
}

// reserveElements counts n more elements, unless they would exceed the request's limit.
func (g *graphState) reserveElements(n int) bool {
	for {
		before := g.elements.Load()
		if before+int64(n) > wire.MaxElements {
			return false
		}
		if g.elements.CompareAndSwap(before, before+int64(n)) {
			return true
		}
	}
}

func tooManyElements() *rpcerr.Error {
	return rpcerr.LimitError("elements", wire.MaxElements, rpcerr.ExecutedNo,
		"the request's fan-outs have more than %d elements; batch the elements or split the request", wire.MaxElements)
}

// findItems sets the elements of a command that maps over a list.
func (e *Execution) findItems(f *fanOut, list *plan.Binding) *rpcerr.Error {
	if err := e.inputError(list.From); err != nil {
		return err
	}
	if source := e.graph.intermediates[list.From].fanOut; source != nil && source.leased {
		f.count = source.count
		return nil
	}
	part := e.inspect(list)
	if err := part.Err(); err != nil {
		return rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo, "cannot map over %s: %v", e.describeInput(list), err)
	}
	if !part.OK && !e.isFallback(list.From, list.Path) {
		return rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo, "cannot map over %s: no such field", e.describeInput(list))
	}
	items, tooMany, ok := plan.Split(part.Value, wire.MaxElements)
	switch {
	case tooMany:
		return tooManyElements()
	case !ok:
		return rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo, "cannot map over %s: not a list", e.describeInput(list))
	}
	f.items, f.count = items, len(items)
	return nil
}

// label returns an element's shard, or its index in a map.
func (f *fanOut) label(position int) string {
	if f.shards != nil {
		return f.shards[position]
	}
	return strconv.Itoa(position)
}

// elementName returns the name of an element in events and errors, such as "count[17]".
func (f *fanOut) elementName(position int) string {
	command := f.command.Name
	if name := command + "[" + f.label(position) + "]"; len(name) <= wire.MaxName {
		return name
	}
	number := "[" + strconv.Itoa(position) + "]"
	return strings.ToValidUTF8(command[:min(len(command), wire.MaxName-len(number))], "") + number
}

// elementCommand returns the command that an element runs.
func (f *fanOut) elementCommand(position int) *wire.Command {
	c := *f.command
	c.Name = f.elementName(position)
	if f.shards != nil {
		c.Locs, c.Sharded = shardLast(c.Locs, f.shards[position]), true
	}
	return &c
}

// shardLast returns locs with shard at the end, which is where a function looks for it.
func shardLast(locs []string, shard string) []string {
	if len(locs) > 0 && locs[len(locs)-1] == shard {
		return locs
	}
	return append(slices.DeleteFunc(slices.Clone(locs), func(loc string) bool { return loc == shard }), shard)
}

// shardOf returns the shard among the locs of a call, or "" if the call is not sharded.
func shardOf(locs []string, sharded bool) string {
	if !sharded {
		return ""
	}
	return locs[len(locs)-1]
}

// startFanOut handles the outcome of expand.
func (s *scheduler) startFanOut(o *outcome) {
	f := o.record.fanOut
	if f != nil {
		s.graph.fanOuts = append(s.graph.fanOuts, f)
	}
	switch {
	case s.failure != nil:
	case f == nil || o.err != nil && o.err.Details[detailRequiredShards] != nil && fallbackOf(o.command) != nil:
		s.abort(o.err) // a fallback is for failed calls, and must not hide an incomplete set of shards
	case o.err != nil:
		s.endFanOut(f, o)
	default:
		s.leftOut = append(s.leftOut, f.missing...)
		if f.count > 0 {
			s.ready = append(s.ready, f.record)
		} else {
			s.finishFanOut(f)
		}
	}
}

// finishElement handles an element's outcome, and ends the fan-out after the last one.
func (s *scheduler) finishElement(o *outcome) {
	f := o.record.parent
	f.running--
	f.succeeded = f.succeeded || o.err == nil
	switch {
	case s.failure != nil || f.failure != nil:
		s.discard(o)
	case o.err != nil && fallbackOf(o.command) == nil && s.mayFallBack(s.ctx, o.index):
		// The request goes on without this command. Its inputs stay until its other elements have stopped.
		o.err, f.next = f.commandError(o.err), f.count
		f.failure = new(*o)
		f.cancel(rpcerr.Export(o.err))
		s.cancelFlights()
		s.ready = slices.DeleteFunc(s.ready, func(in *intermediate) bool { return in == f.record })
	default:
		if err := s.storeElement(f, o); err != nil {
			s.abort(f.commandError(err))
		}
	}
	s.recordShard(o)
	if s.failure == nil && f.running == 0 && f.next == f.count {
		s.finishFanOut(f)
	}
}

// commandError turns an element's error into that of the command, whose other elements may have run.
func (f *fanOut) commandError(err *rpcerr.Error) *rpcerr.Error {
	switch {
	case err.Executed != rpcerr.ExecutedNo:
		return err
	case f.succeeded:
		return err.WithExecuted(rpcerr.ExecutedYes)
	case f.next > 1:
		return err.WithExecuted(rpcerr.ExecutedMaybe)
	}
	return err
}

// finishFanOut ends a fan-out whose elements have all ended.
func (s *scheduler) finishFanOut(f *fanOut) {
	o := new(outcome)
	s.initOutcome(o, f.record)
	if f.failure != nil {
		o.err, o.label = f.failure.err, f.failure.label
	} else if !f.leased {
		o.value, o.err = s.gather(f)
	}
	if f.count == 0 && len(f.missing) > 0 && fallbackOf(f.command) != nil {
		s.optional.failed[o.index] = f.missing[0].Error // the empty list is a fallback
	}
	if o.span != nil {
		o.span.finish()
	}
	s.endFanOut(f, o)
}

// endFanOut makes o the outcome of the fan-out's command.
func (s *scheduler) endFanOut(f *fanOut, o *outcome) {
	f.end(o.err)
	if f.leased = f.leased && o.err == nil; !f.leased {
		s.releaseElements(f)
	}
	s.finishCommand(o)
}

// end cancels the elements' context and ends the command's trace step, once.
func (f *fanOut) end(failure *rpcerr.Error) {
	if !f.ended {
		f.ended = true
		f.cancel(nil)
		endStep(f.endTrace, failure)
	}
}
