package invoke

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/mpreg/mpreg/internal/redact"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/tracing"
	"github.com/mpreg/mpreg/internal/wire"
)

// NestingOf returns the nesting of a request that is made with ctx, through any client.
func NestingOf(ctx context.Context) *wire.Nesting {
	if s := ScopeOf(ctx); s != nil {
		return s.innerNesting()
	}
	return nil
}

// Lineage implements [registry.CallScope].
func (s *Scope) Lineage() registry.Lineage {
	if s.endToEnd.Nesting == nil {
		return registry.Lineage{Tree: s.tree.Load()}
	}
	return registry.Lineage{Tree: s.endToEnd.Nesting.Tree, Depth: s.endToEnd.Nesting.Depth()}
}

// innerNesting returns the nesting of a request that the call makes. Work that a function leaves behind starts anew,
// because no call waits for it: a function may schedule its own next run forever.
func (s *Scope) innerNesting() *wire.Nesting {
	if s.returned.Load() {
		return nil
	}
	inner := s.endToEnd.Nesting.Enter(s.function)
	if s.endToEnd.Nesting == nil {
		inner.Tree = s.startTree()
	} else {
		s.joinTree(inner)
	}
	return inner
}

// startTree returns the id of the tree below an outermost call.
func (s *Scope) startTree() uint32 {
	if s.tree.Load() == 0 {
		s.tree.CompareAndSwap(0, max(rand.Uint32(), 1))
	}
	return s.tree.Load()
}

// joinTree counts a nested call in its tree, from its first request until it returns.
func (s *Scope) joinTree(inner *wire.Nesting) {
	if s.tree.Load() != 0 {
		return
	}
	trees := &s.runner.trees
	trees.add(inner, s.weight(), &s.runner.env.Node.Config)
	if !s.tree.CompareAndSwap(0, inner.Tree) { // another goroutine of the function was first
		trees.remove(inner.Tree, s.weight())
	}
	if s.returned.Load() { // meanwhile
		s.leaveTree()
	}
}

// leaveTree undoes joinTree, if the call has joined.
func (s *Scope) leaveTree() {
	if s.endToEnd.Nesting != nil && s.tree.Swap(0) != 0 {
		s.runner.trees.remove(s.endToEnd.Nesting.Tree, s.weight())
	}
}

// weight returns how many requests an inner call adds to its tree on this node: the one that it makes, and the one that
// it serves if that came over a link.
func (s *Scope) weight() int64 {
	if s.origin.Peer != "" {
		return 2
	}
	return 1
}

// CheckNesting returns an error if a request with the nesting n is too deep, or belongs to a tree that was stopped.
func (r *Runner) CheckNesting(n *wire.Nesting) *rpcerr.Error {
	if n.Depth() <= 1 { // the outermost call may handle the failure with other calls
		return nil
	}
	if err := n.Check(); err != nil {
		r.trees.stop(n.Tree, err)
		return err
	}
	return r.trees.failure(n.Tree)
}

// BlameTree returns the error to report for a request with the nesting n that failed with err. If that is for lack of
// slots, and the request's own tree has filled this node, no retry can succeed. BlameTree then stops the tree.
func (r *Runner) BlameTree(n *wire.Nesting, err *rpcerr.Error) *rpcerr.Error {
	if n.Depth() <= 1 || err.Limit() != "in_flight" {
		return err
	}
	running := r.env.Admission.Running()
	full := running+1 >= int64(r.env.Node.Config.MaxInFlight) // with the request that failed
	own := r.trees.get(n.Tree).size + 1                       // with the outermost call
	if !full || own < running-running/8 {                     // requests that have yet to start may be the tree's too
		return err
	}
	failure := rpcerr.LimitError(rpcerr.LimitNestedCalls, running, rpcerr.ExecutedNo,
		"nested calls of %s fill this node with %d requests; check for a cycle, or raise Config.MaxInFlight", n.Functions(), running)
	r.trees.stop(n.Tree, failure)
	return failure.WithExecuted(err.Executed).At(err.Command, err.Function, r.env.Node.Name())
}

// shortcutInterval is the number of nested calls between two shortcuts.
const shortcutInterval = 8

// WithShortcut returns the context in which to run an in-process request with the given nesting. The context of a nested
// call descends from those of all its callers, and every call asks it for the deadline and the trace. Without shortcuts,
// the time and the stack space for that would grow with the square of the depth.
func WithShortcut(ctx context.Context, n *wire.Nesting) context.Context {
	if n == nil || n.Depth()%shortcutInterval != 0 {
		return ctx
	}
	c := &shortcut{Context: ctx, trace: ctx.Value(tracing.TraceKey{})}
	c.deadline, c.hasDeadline = ctx.Deadline()
	return c
}

// A shortcut is a context that remembers the deadline and the trace of its parent.
type shortcut struct {
	redact.Opaque
	context.Context
	deadline    time.Time
	hasDeadline bool
	trace       any
}

func (c *shortcut) Deadline() (time.Time, bool) { return c.deadline, c.hasDeadline }

func (c *shortcut) Value(key any) any {
	if _, ok := key.(tracing.TraceKey); ok {
		return c.trace
	}
	return c.Context.Value(key)
}

// AfterFunc is like [Scope.AfterFunc].
func (c *shortcut) AfterFunc(f func()) (stop func() bool) { return context.AfterFunc(c.Context, f) }
