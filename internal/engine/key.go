package engine

import (
	"slices"
	"strconv"

	"github.com/mpreg/mpreg/internal/plan"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// routingKey returns the hashed key of a call whose key comes from the result that b refers to. A key is
// only a hint, so a fallback that has none yields 0 instead of an error.
func (e *Execution) routingKey(call *intermediate, b *plan.Binding) (uint64, error) {
	path := b.Path
	var part plan.Part
	switch f := call.parent; {
	case b.Element:
		part, path = e.item(call, b).Part, append(slices.Clip(path), strconv.Itoa(call.position))
	case f != nil:
		part = f.key
	default:
		part = e.inspect(b)
	}
	if key, ok := wire.KeyOf(part.Value); ok && part.OK {
		return route.HashKey(key), nil
	}
	if err := part.Err(); err != nil {
		return 0, rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo, "cannot take a routing key from %s: %v", e.describeInput(b), err)
	}
	if e.isFallback(b.From, path) {
		return 0, nil
	}
	return 0, rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo, "invalid routing key: %s is not a number or a non-empty string",
		e.describeInput(&plan.Binding{From: b.From, Path: path}))
}

// inspect returns the part of a result that b refers to. The result must be marked as inspected.
func (e *Execution) inspect(b *plan.Binding) plan.Part {
	v := e.valueOf(&e.graph.intermediates[b.From])
	if len(b.Path) == 0 {
		return plan.Part{Value: v, OK: true}
	}
	return plan.Extract(v, [][]string{b.Path})[0]
}

// describeInput names the part of a result that b refers to, for an error message.
func (e *Execution) describeInput(b *plan.Binding) string {
	return `result "` + e.request.Commands[b.From].Name + plan.FormatPointer(b.Path...) + `"`
}
