package engine

import (
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/plan"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// hasOptions reports whether any command has options. Few requests do, so this check guards all the
// work for them.
func hasOptions(r *wire.Request) bool {
	for i := range r.Commands {
		if r.Commands[i].Options != nil {
			return true
		}
	}
	return false
}

// pinResults marks the results that must come to the coordinator instead of being leased remotely:
// sources of routing keys, parts of a fan-out, and optional results, whose loss must not fail the
// request.
func (e *Execution) pinResults() {
	for i, step := range e.plan.Steps {
		if step.Key != nil {
			e.graph.intermediates[step.Key.From].pinned = true
		}
		if fallbackOf(&e.request.Commands[i]) != nil || len(e.parts) > 0 && e.parts[i].parent != "" {
			e.graph.intermediates[i].pinned = true
		}
	}
}

// resolveKeys sets the routing keys that come from the result v. Such a result is pinned, so v is not a
// lease.
func (e *Execution) resolveKeys(index int, v codec.Value) {
	if !e.graph.intermediates[index].pinned {
		return
	}
	for _, consumer := range e.plan.Steps[index].Consumers {
		from := e.plan.Steps[consumer].Key
		if from == nil || from.From != index {
			continue
		}
		part, found := v, true
		if len(from.Path) > 0 {
			part, found = v.Get(from.Path...)
		}
		key, ok := wire.KeyOf(part)
		in := &e.graph.intermediates[consumer]
		if in.key = key; !found || !ok {
			in.keyErr = rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo,
				`invalid routing key: result "%s%s" is not a number or a non-empty string`,
				e.request.Commands[index].Name, plan.FormatPointer(from.Path...))
		}
	}
}
