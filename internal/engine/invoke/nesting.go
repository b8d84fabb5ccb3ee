package invoke

import (
	"context"
	"time"

	"github.com/mpreg/mpreg/internal/redact"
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

// innerNesting returns the nesting of a request that the call makes. Work that a function leaves behind starts anew,
// because no call waits for it: a function may schedule its own next run forever.
func (s *Scope) innerNesting() *wire.Nesting {
	if s.returned.Load() {
		return nil
	}
	return s.nesting.Enter(s.function)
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
