package engine

import (
	"context"
	"io"
	"slices"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/plan"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// The list of a fan-out's results fits a parameter that takes an input stream, like any list. If it is too
// large for a message, the coordinator feeds the results to that function one at a time. Unlike the executing
// node, it can recompute a result that is lost while the function runs.

// takesAsStream reports whether command index receives the whole result that b refers to in a parameter for
// an input stream, whichever provider runs it.
func (e *Execution) takesAsStream(index int, b *plan.Binding) bool {
	if !b.Whole() || b.Element || len(b.Path) > 0 {
		return false
	}
	cmd, found := &e.request.Commands[index], false
	for shape := range e.engine.cluster.Routes.Shapes(cmd.Function, cmd.Locs, "") {
		if param, ok := shape.Input(); !ok || param.Position != b.Arg {
			return false
		}
		found = true
	}
	return found
}

// feeds reports whether the result that b refers to is fed to command index.
func (e *Execution) feeds(index int, b *plan.Binding) bool {
	f := e.graph.intermediates[b.From].fanOut
	return f != nil && f.leased && f.bytes > e.node.Config.MaxMessageBytes && e.takesAsStream(index, b)
}

// needsWholeList reports whether some consumer must hold all results of a fan-out at once.
func (s *scheduler) needsWholeList(f *fanOut) bool {
	f.fed = f.fed || !slices.ContainsFunc(s.plan.Steps[f.record.index].Consumers, func(consumer int) bool {
		return slices.ContainsFunc(s.plan.Steps[consumer].Bindings, func(b plan.Binding) bool {
			return b.From == f.record.index && len(b.Path) == 0 && !b.Element && !s.takesAsStream(consumer, &b)
		})
	})
	return !f.fed
}

// feed returns an input stream of the results of the fan-out that b refers to.
func (e *Execution) feed(b *plan.Binding) *plan.Override {
	e.mu.Lock()
	defer e.mu.Unlock()
	f := e.graph.intermediates[b.From].fanOut
	input := wire.NewInput(&resultSource{e, f.elements})
	return &plan.Override{Part: plan.Part{Value: input.Value(), OK: len(f.elements) == f.count}} // unless they were released
}

// resultSource is the [wire.Source] of a fan-out's results.
type resultSource struct {
	execution *Execution
	elements  []intermediate // not yet read
}

// Next implements [wire.Source].
func (s *resultSource) Next(ctx context.Context) (codec.Value, error) {
	if len(s.elements) == 0 {
		return codec.Value{}, io.EOF
	}
	v, err := s.execution.load(ctx, &s.elements[0])
	if err != nil {
		return codec.Value{}, rpcerr.From(err)
	}
	s.elements = s.elements[1:]
	return v, nil
}

// load returns a result, which it fetches if it is leased, and recomputes if it is lost.
func (e *Execution) load(ctx context.Context, in *intermediate) (codec.Value, error) {
	for losses := 0; ; losses++ {
		v := e.resultOf(in)
		lease := wire.LeaseOf(v)
		if lease == nil {
			return v, nil
		}
		v, _, err := e.engine.Fetch(ctx, &wire.Fetch{Node: lease.Node, Token: lease.Token}, 0, "")
		if err == nil || ctx.Err() != nil || !isLostResult(err) || losses == maxRecomputations {
			return v, err
		}
		if err := e.recompute(ctx, in, lease); err != nil {
			return codec.Value{}, err
		}
	}
}
