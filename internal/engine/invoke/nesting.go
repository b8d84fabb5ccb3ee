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

// A function may make requests, whose functions may make further requests. All calls below one outermost call form a
// tree, which may span nodes. Each nested request carries a [wire.Nesting] with the ID of its tree and its depth. If a
// client calls f, f calls g, and g calls h:
//
//   - f is the outermost call. It has no nesting, and chooses the tree's ID with its first request.
//   - g has depth 1. It is an inner call, because it is nested and has made a request itself.
//   - h has depth 2, and is a leaf.
//
// A node counts the inner calls of each tree, and stops a tree that grows too large; see callTrees.

// NestingOf returns the nesting of a request that is made with ctx, through any client. It returns nil outside a
// running call. Otherwise it also starts or joins the tree of the calling function.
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

// innerNesting returns the nesting of a request that the call makes. It returns nil once the function has returned: no
// call waits for the work that a function leaves behind, so that work is not nested. A function may therefore schedule
// its own next run forever, without reaching the depth limit.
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

// startTree returns the ID of the tree below an outermost call. The first use chooses a random ID other than 0.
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
	if s.returned.Load() { // The function has returned meanwhile, and Run may have called leaveTree too early.
		s.leaveTree()
	}
}

// leaveTree undoes joinTree, if the call has joined.
func (s *Scope) leaveTree() {
	if s.endToEnd.Nesting == nil {
		return
	}
	joined := s.tree.Swap(0) != 0
	if joined {
		s.runner.trees.remove(s.endToEnd.Nesting.Tree, s.weight())
	}
}

// weight returns how many requests an inner call adds to its tree on this node. The request that the call makes always
// counts. The request that the call serves counts only if it came over a connection, because an in-process request is
// part of its sender's weight.
func (s *Scope) weight() int64 {
	if s.origin.Peer != "" {
		return 2
	}
	return 1
}

// CheckNesting returns an error if a request with the nesting n is too deep, or belongs to a tree that was stopped. A
// request that is too deep stops its tree.
func (r *Runner) CheckNesting(n *wire.Nesting) *rpcerr.Error {
	// The requests of the outermost call are always allowed, so that it can handle its tree's failure with other calls.
	if n.Depth() <= 1 {
		return nil
	}
	if err := n.Check(); err != nil {
		r.trees.stop(n.Tree, err)
		return err
	}
	return r.trees.failure(n.Tree)
}

// BlameTree returns the error to report for a request with the nesting n that failed with err. Usually that is err.
//
// The exception is a request that hit the limit on requests in flight because its own tree has filled this node. The
// calls that hold the slots are waiting for nested requests, so no retry can succeed. BlameTree then stops the tree,
// and returns an error that points to a cycle.
func (r *Runner) BlameTree(n *wire.Nesting, err *rpcerr.Error) *rpcerr.Error {
	if n.Depth() <= 1 || err.Limit() != "in_flight" {
		return err
	}
	running := r.env.Admission.Running()
	nodeFull := running+1 >= int64(r.env.Node.Config.MaxInFlight) // The 1 is the request that failed.
	treeRequests := r.trees.get(n.Tree).size + 1                  // The 1 is the outermost call.
	// Seven eighths are enough, because requests that have yet to start may belong to the tree too.
	treeDominates := treeRequests >= running-running/8
	if !nodeFull || !treeDominates {
		return err
	}
	failure := rpcerr.LimitError(rpcerr.LimitNestedCalls, running, rpcerr.ExecutedNo,
		"nested calls of %s fill this node with %d requests; check for a cycle, or raise Config.MaxInFlight", n.Functions(), running)
	r.trees.stop(n.Tree, failure)
	return failure.WithExecuted(err.Executed).At(err.Command, err.Function, r.env.Node.Name())
}

// shortcutInterval is the number of nested calls between two shortcuts.
const shortcutInterval = 8

// WithShortcut returns the context in which to run an in-process request with the nesting n. At every shortcutInterval
// levels of depth, that context is a shortcut, which caches the deadline and the trace.
//
// The context of a nested call descends from the contexts of all its callers, and every call looks up the deadline and
// the trace. Without shortcuts, the time and stack space of the lookups would grow with the square of the depth.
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
