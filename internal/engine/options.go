package engine

import (
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/plan"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// hasOptions reports whether a command of a request has a manner in which it is run. Nearly no request has:
// all that manners need is behind this question.
func hasOptions(r *wire.Request) bool {
	for i := range r.Commands {
		if r.Commands[i].Options != nil {
			return true
		}
	}
	return false
}

// keepHere notes the results that this node needs itself, so that they don't stay at the node that made
// them: keys are taken from them, they are listed here, or the request must not fail if that node is lost.
func (e *Execution) keepHere() {
	for i, step := range e.Plan.Steps {
		if step.Key != nil {
			e.Graph.intermediates[step.Key.From].here = true
		}
		if fallbackOf(&e.Request.Commands[i]) != nil || len(e.parts) > 0 && e.parts[i].of != "" {
			e.Graph.intermediates[i].here = true
		}
	}
}

// giveKeys gives a result, or parts of it, to the commands that have it as their key. Results that keys
// are taken from are never left at another node, so the value is here.
func (e *Execution) giveKeys(index int, v codec.Value) {
	if !e.Graph.intermediates[index].here {
		return
	}
	for _, consumer := range e.Plan.Steps[index].Consumers {
		from := e.Plan.Steps[consumer].Key
		if from == nil || from.From != index {
			continue
		}
		part, there := v, true
		if len(from.Path) > 0 {
			part, there = v.Get(from.Path...)
		}
		key, ok := wire.KeyOf(part)
		in := &e.Graph.intermediates[consumer]
		if in.key = key; !there || !ok {
			in.keyFault = rpcerr.New(rpcerr.InvalidArgument, rpcerr.ExecutedNo,
				"the key of the command is to be the result of %q, which has no text and no number at %q",
				e.Request.Commands[index].Name, plan.FormatPointer(from.Path...))
		}
	}
}
