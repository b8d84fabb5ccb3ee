package dataflow

import (
	"errors"
	"math"
	"slices"
	"strconv"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/plan"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// A List holds the results of the elements of a fan-out. Usually the coordinator encodes them as one value
// and treats that like any other result. But if some of them are leased, the list exists only in
// parts: a consumer's arguments get a splice for each lease, so the data does not pass through the
// coordinator, and a lost element is recomputed alone.
type List struct {
	// Immutable.
	table  *Table
	names  plan.Elements
	record *Record          // of the command
	shared []*plan.Override // by binding: parts of inputs that all elements use, or nil
	key    plan.Part        // the routing key, if all elements take the same one from a result

	// Cleared under Table.mu once no element can run again.
	elements []Record
	items    []codec.Value // the list to map over; nil if it is the leased result of another fan-out

	// Written only by the scheduler, until the fan-out has ended.
	count         int   // of the elements; after End, of those that were not omitted
	kept          []int // after End, the positions of those; nil if none was omitted
	omitted       int
	stored        int          // elements that have a result
	bytes, inline int64        // size of all results, and of those that are not leased
	leased        bool         // some result is a lease, so the list exists only in parts
	recomputable  bool         // some result is on another node and can be recomputed
	failed        map[int]bool // elements whose result is the fallback
	fed           bool         // the list is too large for an argument, but all consumers take it as a stream
}

// Len returns the number of elements.
func (l *List) Len() int { return l.count }

// Element returns the record of an element.
func (l *List) Element(position int) *Record { return &l.elements[position] }

// Store stores the result of an element, or its fallback.
func (l *List) Store(o *Outcome) *rpcerr.Error {
	t := l.table
	// Many small results add up to a list that no message could carry, so the later ones are leased too.
	hold := t.shouldHold(o) || l.inline > t.job.Node.Config.MaxMessageBytes/2 && t.mayHold(o.Record)
	if err := t.put(o, hold); err != nil {
		return err
	}
	t.retention.noteCopies(o)
	size := int64(len(o.Value.Bytes()))
	if lease := wire.LeaseOf(t.get(o.Record).result); lease != nil {
		size = lease.Size
		l.leased = true
		l.recomputable = l.recomputable || lease.Node != t.job.Node.ID && o.Idempotent
	} else {
		l.inline += size
	}
	l.bytes += size
	l.stored++
	if err := l.checkSize(); err != nil {
		return l.commandError(err)
	}
	return nil
}

// Omit leaves an element out of the list, unless no other would remain. It reports whether it did.
func (l *List) Omit(element *Record) bool {
	if l.omitted+1 == l.count {
		return false
	}
	element.omitted = true
	l.omitted++
	return true
}

// at returns the element whose result is at an index of the finished list.
func (l *List) at(index int) *Record {
	if l.kept != nil {
		index = l.kept[index]
	}
	return &l.elements[index]
}

// closeGaps renumbers the results without the omitted elements.
func (l *List) closeGaps() {
	for position := range l.elements {
		if !l.elements[position].omitted {
			l.kept = append(l.kept, position)
		}
	}
	l.count = len(l.kept)
}

// shards returns the shard of each result.
func (l *List) shards() []string {
	if l.kept == nil {
		return l.names.Shards
	}
	shards := make([]string, len(l.kept))
	for i, position := range l.kept {
		shards[i] = l.names.Shards[position]
	}
	return shards
}

// checkSize fails a fan-out as soon as its list is too large for the response or for a consumer,
// rather than after all elements have run.
func (l *List) checkSize() *rpcerr.Error {
	j := l.table.job
	limit := j.Node.Config.MaxMessageBytes
	switch {
	case l.record.wanted && l.bytes > limit:
		return rpcerr.LimitError("message_bytes", limit, rpcerr.ExecutedYes,
			"the results of the first %d of %d elements exceed the message limit of %d bytes; return less or split the request",
			l.stored, l.count, limit)
	case l.fed || l.bytes <= job.MaxHeldFactor*limit:
		return nil
	}
	l.fed = !l.neededWhole()
	if l.fed {
		return nil
	}
	return j.CheckHeld("the results of the fan-out", l.bytes)
}

// commandError attributes err to the fan-out, whose elements have run.
func (l *List) commandError(err *rpcerr.Error) *rpcerr.Error {
	cmd := l.names.Command
	return err.WithExecuted(rpcerr.ExecutedYes).At(cmd.Name, cmd.Function, l.table.job.Node.Name())
}

// End completes the outcome of the fan-out, whose elements have all ended. Unless o has an error, its value becomes the
// list of their results, or null if that exists only in parts. In all other cases the elements are released.
func (l *List) End(o *Outcome) {
	if l.omitted > 0 {
		l.closeGaps()
	}
	if o.Err == nil && l.leased {
		return
	}
	l.leased = false
	defer l.release()
	if o.Err != nil {
		return
	}
	values := make([]codec.Value, l.count)
	for i := range values {
		values[i] = l.at(i).result
	}
	v, err := l.encode(values)
	if err != nil {
		o.Err = l.commandError(err)
		return
	}
	o.Value = v
}

// encode returns the list of values. The limits of checkSize apply again, because arrays grow in JSON.
func (l *List) encode(values []codec.Value) (codec.Value, *rpcerr.Error) {
	j := l.table.job
	name, limit := "message_bytes", j.Node.Config.MaxMessageBytes
	if !l.record.wanted {
		name = "result_bytes"
		limit *= job.MaxHeldFactor
	}
	v, err := j.Plan.EncodeList(j.Codec, values, int(min(limit, math.MaxInt)))
	switch {
	case errors.Is(err, wire.ErrTooLarge):
		return v, rpcerr.LimitError(name, limit, rpcerr.ExecutedYes,
			"the results of the fan-out exceed the limit of %d bytes in JSON; return less or split the request", limit)
	case err != nil:
		return v, rpcerr.New(rpcerr.Internal, rpcerr.ExecutedYes, "cannot encode the results as a list: %w", err)
	}
	return v, nil
}

// release releases the results and the memory of the elements.
func (l *List) release() {
	t := l.table
	for i := range l.elements {
		t.release(&l.elements[i])
	}
	t.job.Admission.AddBytes(t.job.Origin.Quota, -int64(len(l.elements))*elementOverhead)
	t.mu.Lock()
	defer t.mu.Unlock()
	l.elements = nil
	l.items = nil
}

// position returns the element that the first step of path selects, if any.
func (l *List) position(path []string) (int, bool) {
	if len(path) == 0 {
		return 0, false
	}
	n, err := strconv.Atoi(path[0])
	return n, err == nil && n >= 0 && n < l.count && strconv.Itoa(n) == path[0]
}

// item returns what b selects of an element of a map. source is the fan-out whose result b refers to, or nil.
func (l *List) item(position int, source *List, b *plan.Binding) *plan.Override {
	if source != nil && len(b.Item) > 0 { // the element may lie in a fallback, which need not have the field
		if o := source.input(slices.Concat(b.Path, []string{strconv.Itoa(position)}, b.Item), b.Default); o != nil {
			return o
		}
	}
	if source != nil && source.leased {
		return source.elementInput(position, nil, nil)
	}
	l.table.mu.Lock()
	items := l.items
	l.table.mu.Unlock()
	if position >= len(items) {
		return new(plan.Override) // released
	}
	return &plan.Override{Part: fieldOf(items[position], b.Item, b.Default)}
}

// input returns the part at path of the fan-out's result, or d if that omits it. It returns nil if the part can be read from
// the stored result.
func (l *List) input(path []string, d *wire.Default) *plan.Override {
	position, ok := l.position(path)
	switch {
	case ok && l.failed[position]:
		v := plan.Select(l.names.Command.Optional().Fallback, path[1:], d).Value // null if the fallback lacks the field
		return &plan.Override{Part: plan.Part{Value: v, OK: true}}
	case !l.leased:
		return nil
	case ok:
		return l.elementInput(position, path[1:], d)
	case len(path) > 0:
		return new(plan.Override)
	}
	elements := make([]plan.Override, l.count)
	complete := true
	for i := range elements {
		elements[i] = *l.elementInput(i, nil, nil)
		complete = complete && elements[i].OK
	}
	return &plan.Override{Part: plan.Part{OK: complete}, Codec: l.table.job.Codec, Elements: elements}
}

// elementInput returns the part at path of an element's result, or d if that omits it.
func (l *List) elementInput(position int, path []string, d *wire.Default) *plan.Override {
	var v codec.Value
	l.table.mu.Lock()
	ok := position < l.count && l.elements != nil
	if ok {
		element := l.at(position)
		v = element.result
		position = element.position
	}
	l.table.mu.Unlock()
	switch {
	case wire.LeaseOf(v) != nil:
		return &plan.Override{Part: plan.Part{Value: v, OK: true}, Source: l.names.Name(position), Path: path}
	case ok && len(path) > 0:
		return &plan.Override{Part: fieldOf(v, path, d)}
	}
	return &plan.Override{Part: plan.Part{Value: v, OK: ok}}
}
