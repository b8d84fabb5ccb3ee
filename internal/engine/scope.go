package engine

import (
	"context"

	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/wire"
)

// A Scope is the context of a call. Application code may keep it, so it is never reused and does not
// refer to the call's [Memory].
type Scope struct {
	context.Context // of the request, or of one attempt of its command

	engine      *Engine
	origin      Origin
	requestKey  string // empty if the request has only a numeric id
	requestID   uint64
	commandName string
	function    string
	locs        []string
	sharded     bool // the last of locs is the shard of a fan-out
	headers     wire.Headers
	reader      *link.Link // whose read goroutine runs the call; may be nil
}

// bind makes s the scope of c, derived from ctx.
func (s *Scope) bind(ctx context.Context, c *callState) {
	j, cmd := c.job, c.command()
	s.Context, s.engine, s.origin = ctx, j.engine, j.origin
	s.requestKey, s.requestID, s.headers = j.request.U, j.request.ID, j.request.Headers
	s.commandName, s.function, s.locs, s.sharded = cmd.Name, cmd.Function, cmd.Locs, cmd.Sharded
	c.scope = s
}

// withLocs returns a copy of s with other locs. Observers may already have s.
func (s *Scope) withLocs(locs []string) *Scope {
	other := *s
	if other.locs = locs; s.sharded {
		other.locs = shardLast(locs, shardOf(s.locs, true))
	}
	return &other
}

// scopeKey is the context key for the enclosing Scope.
type scopeKey struct{}

// Value implements [context.Context].
func (s *Scope) Value(key any) any {
	if _, ok := key.(scopeKey); ok {
		return s
	}
	return s.Context.Value(key)
}

// AfterFunc lets package context propagate cancellation from a custom parent context without starting a
// goroutine.
func (s *Scope) AfterFunc(f func()) (stop func() bool) { return context.AfterFunc(s.Context, f) }

// scopeOf returns the scope of the call that ctx belongs to, or nil outside a call.
func scopeOf(ctx context.Context) *Scope {
	s, _ := ctx.Value(scopeKey{}).(*Scope)
	return s
}

// handOffRead must be called before a call blocks. If the call runs inline, another goroutine takes
// over the link's read loop.
func (s *Scope) handOffRead() { s.reader.HandOffRead() }

// CallInfo describes a call to its function. Its maps and slices are shared with other calls.
type CallInfo struct {
	hook.Invocation // without arguments
	Origin          Origin
	Request         string
	Shard           string
	Node            *nodestate.State
}

// InfoFromContext describes the call that ctx belongs to. It reports false outside a call.
func InfoFromContext(ctx context.Context) (CallInfo, bool) {
	s := scopeOf(ctx)
	if s == nil {
		return CallInfo{}, false
	}
	return CallInfo{
		Invocation: hook.Invocation{Function: s.function, Command: s.commandName, Locs: s.locs, Headers: s.headers},
		Origin:     s.origin,
		Request:    (&wire.Request{U: s.requestKey, ID: s.requestID}).Key(),
		Shard:      shardOf(s.locs, s.sharded),
		Node:       s.engine.node,
	}, true
}
