package dataflow

import (
	"context"
	"slices"
	"strconv"

	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/plan"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// maxRecomputations limits how often a command is retried because an input's holder is gone. Each input
// counts separately.
const maxRecomputations = 3

// A Consumer is one run of a command or an element, as it reads the results of others. One goroutine at a time uses
// it, while the scheduler goes on.
type Consumer struct {
	// Read-only.
	Record  *Record
	Command *wire.Command // an element has its own, with its name and shard

	table  *Table
	losses map[*Record]int // how often each input was lost; nil before the first
}

// Consumer returns the consumer that computes the result of r.
func (t *Table) Consumer(r *Record) Consumer {
	return Consumer{Record: r, Command: t.command(r), table: t}
}

// Resolve returns the command's arguments.
func (c *Consumer) Resolve() (in job.Inputs, err error) {
	t := c.table
	step := &t.job.Plan.Steps[c.Record.Index]
	in.Args, in.Kwargs, in.Splices, err = t.job.Plan.Resolve(c.Record.Index, c.Command.Name, t.Result, c.overrides(step))
	if err != nil {
		return in, err
	}
	if in.Splices != nil {
		for _, input := range step.Inputs {
			if n := int64(len(t.Result(input).Bytes())); n > t.job.Node.Config.KeepBytes { // the result store had no room
				in.Local += n
			}
		}
	}
	if step.Key != nil {
		in.Key, err = c.routingKey(reference{t, step.Key})
	}
	return in, err
}

// overrides returns the inputs that the plan cannot resolve by itself, or nil if there are none.
func (c *Consumer) overrides(step *plan.Step) (overrides []*plan.Override) {
	for n := range step.Bindings {
		o := c.override(n, &step.Bindings[n])
		if o == nil {
			continue
		}
		if overrides == nil {
			overrides = make([]*plan.Override, len(step.Bindings))
		}
		overrides[n] = o
	}
	return overrides
}

// override returns the input for b, which is binding n of the command, or nil to leave it to the plan.
func (c *Consumer) override(n int, b *plan.Binding) (o *plan.Override) {
	t := c.table
	switch own, source := c.Record.parent, t.records[b.From].list; {
	case b.Element:
		return own.item(c.Record.position, source, b)
	case own != nil && own.shared[n] != nil:
		return own.shared[n]
	case source == nil:
	case source.feeds(c.Record.Index, b):
		return source.feed()
	default:
		o = source.input(b.Path, b.Default)
	}
	if o == nil && t.selects(b) && wire.LeaseOf(t.Result(b.From)) == nil {
		return &plan.Override{Part: t.field(b)}
	}
	return o
}

// routingKey returns the hashed key that comes from a result. A key is only a hint, so a fallback that has none
// yields 0 instead of an error.
func (c *Consumer) routingKey(ref reference) (uint64, error) {
	var part plan.Part
	switch own := c.Record.parent; {
	case ref.Element:
		part = own.item(c.Record.position, c.table.records[ref.From].list, ref.Binding).Part
	case own != nil:
		part = own.key
	default:
		part = ref.read()
	}
	if key, ok := wire.KeyOf(part.Value); ok && part.OK {
		return route.HashKey(key), nil
	}
	if err := part.Err(); err != nil {
		return 0, rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo, "cannot take a routing key from %s: %v", ref, err)
	}
	if ref.Element {
		ref.Binding = &plan.Binding{From: ref.From, Path: slices.Concat(ref.Path, []string{strconv.Itoa(c.Record.position)}, ref.Item)}
	}
	if ref.isFallback() {
		return 0, nil
	}
	hint := ""
	if !part.OK {
		hint = plan.OmittedHint
	}
	return 0, rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo, "invalid routing key: %s is not a number or a non-empty string%s", ref, hint)
}

// Recover recomputes the input that err reports as lost. It returns nil if the command may be dispatched
// again, and otherwise the command's error. splices are those of the failed dispatch.
func (c *Consumer) Recover(ctx context.Context, splices []wire.Splice, err error) error {
	input, lease := c.lostInput(splices, err)
	if lease == nil {
		return err
	}
	if c.losses == nil {
		c.losses = make(map[*Record]int)
	}
	c.losses[input]++
	if c.losses[input] > maxRecomputations {
		return err
	}
	if failure := c.table.recomputer.recomputeWith(ctx, input, lease, c.inputs); failure != nil {
		return atLeastExecuted(rpcerr.From(failure), rpcerr.From(err).Executed)
	}
	return nil
}

// atLeastExecuted returns a command's final error e, with ExecutedNo replaced by the state of an
// earlier attempt. An error that names a command concerns a recomputed input and is returned unchanged.
func atLeastExecuted(e *rpcerr.Error, executed rpcerr.Executed) *rpcerr.Error {
	if e.Command != "" || e.Executed != rpcerr.ExecutedNo || executed == rpcerr.ExecutedNo {
		return e
	}
	return e.WithExecuted(executed)
}

// lostInput returns the input that err reports as lost, and its lease. The lease is nil if the call
// failed for another reason.
func (c *Consumer) lostInput(splices []wire.Splice, err error) (*Record, *wire.Lease) {
	failure := rpcerr.From(err)
	name, ok := failure.Details[rpcerr.DetailLostResult].(string)
	if !ok || failure.Executed == rpcerr.ExecutedYes { // a function's own error may have any details
		return nil, nil
	}
	i := slices.IndexFunc(splices, func(s wire.Splice) bool { return s.Command == name && wire.LeaseOf(s.Value) != nil })
	if i < 0 {
		return nil, nil
	}
	for _, input := range c.inputs() {
		if c.table.command(input).Name == name {
			return input, wire.LeaseOf(splices[i].Value)
		}
	}
	return nil, nil
}

// inputs returns the results that the arguments refer to, possibly with duplicates. Of a fan-out it
// returns only the elements that the command uses, so recovering all calls of a map takes linear time.
func (c *Consumer) inputs() (inputs []*Record) {
	t := c.table
	t.mu.Lock()
	defer t.mu.Unlock()
	bindings := t.job.Plan.Steps[c.Record.Index].Bindings
	for n := range bindings {
		b := &bindings[n]
		input := &t.records[b.From]
		l := input.list
		if l == nil || !l.leased {
			inputs = append(inputs, input)
			continue
		}
		position, one := c.Record.position, b.Element
		if !one {
			position, one = l.position(b.Path)
		}
		if !one {
			input.eachResult(func(r *Record) { inputs = append(inputs, r) })
		} else if position < l.count && l.elements != nil {
			inputs = append(inputs, l.at(position))
		}
	}
	return inputs
}

// A reference is a part of a result that this node reads: a routing key, or a list to map over.
type reference struct {
	table *Table
	*plan.Binding
}

func (r reference) read() plan.Part { return r.table.field(r.Binding) }

// isFallback reports whether the part lies in a fallback.
func (r reference) isFallback() bool {
	if l := r.table.records[r.From].list; l != nil {
		if position, ok := l.position(r.Path); ok && l.failed[position] {
			return true
		}
	}
	return r.table.fallbacks.failed(r.From)
}

// String names the part in an error message.
func (r reference) String() string {
	return `result "` + r.table.job.Request.Commands[r.From].Name + plan.FormatPointer(r.Path...) + `"`
}
