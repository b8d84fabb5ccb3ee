package invoke

import (
	"context"

	"github.com/mpreg/mpreg/internal/boundary"
	"github.com/mpreg/mpreg/internal/hook"
)

// isolate returns the context that an in-process call would have if it had arrived over a connection: it has the values
// of the node's context instead of the caller's.
//
// That also hides what the node's tracer has added for the request, such as a span. So the call gets a step of its own,
// in which the tracer adds its values again. endStep ends that step, and may be nil.
func (c *Call) isolate(ctx context.Context) (_ context.Context, endStep func(error)) {
	node := c.job.Node
	if s, ok := ctx.(*Scope); ok {
		ctx = (*isolatedScope)(s)
	} else {
		ctx = boundary.Closed(ctx, node.Context())
	}
	if node.Options.Tracer == nil {
		return ctx, nil
	}
	return c.job.Trace(ctx, &hook.Step{
		Kind: hook.StepCommand, Request: c.job.Request.Key(), Command: c.cmd.Name, Function: c.cmd.Function,
		Node: node.Name(), NodeID: node.ID,
	})
}

// An isolatedScope is a Scope behind a [boundary.Closed], without the allocation.
type isolatedScope Scope

// Value implements [context.Context].
func (s *isolatedScope) Value(key any) any {
	if boundary.Crosses(key) {
		return (*Scope)(s).Value(key)
	}
	return s.runner.env.Node.Context().Value(key)
}

// AfterFunc is [Scope.AfterFunc].
func (s *isolatedScope) AfterFunc(f func()) (stop func() bool) { return (*Scope)(s).AfterFunc(f) }
