package engine

import (
	"context"
	"sync/atomic"

	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/wire"
)

// Scope is the context of a call, and what that tells of the call. A function may keep its context, so
// this is all of a call that stays when the call has ended.
type Scope struct {
	context.Context // of the request, or of one attempt of its command

	engine  *Engine
	Origin  Origin
	U       string // of the request; empty if it has only an id
	ID      uint64
	Named   string // the command's name
	Calls   string // the function that the command calls
	Locs    []string
	Headers wire.Headers
	reader  *link.Link           // as in job
	Live    atomic.Pointer[Call] // nil when the call has ended
}

// Begin makes s the scope of a call of the job, within ctx.
func (s *Scope) Begin(ctx context.Context, c *Call) {
	j, cmd := c.Job, c.Command()
	s.Context, s.engine, s.Origin, s.reader = ctx, j.engine, j.Origin, j.Reader
	s.U, s.ID, s.Headers = j.Request.U, j.Request.ID, j.Request.Headers
	s.Named, s.Calls, s.Locs = cmd.Name, cmd.Function, cmd.Locs
	s.Live.Store(c)
	c.Scope = s
}

// scopeKey is the key for which a context returns the scope that it derives from.
type scopeKey struct{}

func (s *Scope) Value(key any) any {
	if _, ok := key.(scopeKey); ok {
		return s
	}
	return s.Context.Value(key)
}

// AfterFunc is what the context package looks for; see [requestContext.AfterFunc].
func (s *Scope) AfterFunc(f func()) (stop func() bool) { return context.AfterFunc(s.Context, f) }

// ScopeOf returns the scope of the call that ctx belongs to, or nil outside of a call.
func ScopeOf(ctx context.Context) *Scope {
	s, _ := ctx.Value(scopeKey{}).(*Scope)
	return s
}

// CallOf returns the call that ctx belongs to, or nil if that has ended, or outside of a call. Only the
// code that runs the call may use it.
func CallOf(ctx context.Context) *Call {
	s := ScopeOf(ctx)
	if s == nil {
		return nil
	}
	return s.Live.Load()
}

// Relieve is called before a call waits for something. If the reader of a link runs the call, another
// goroutine reads from now on.
func (s *Scope) Relieve() {
	if s.reader != nil {
		s.reader.HandOffRead()
	}
}

// Detach unlinks the scope from its finished call, whose memory may then be reused.
func (s *Scope) Detach() { s.Live.Store(nil) }

// CallInfo describes a call to its function. Its maps and slices are shared with other calls.
type CallInfo struct {
	hook.Invocation // without arguments
	Origin          Origin
	Request         string
	Node            *nodestate.State
}

// InfoFromContext describes the call that ctx belongs to. It reports false outside a call.
func InfoFromContext(ctx context.Context) (CallInfo, bool) {
	s := ScopeOf(ctx)
	if s == nil {
		return CallInfo{}, false
	}
	return CallInfo{
		Invocation: hook.Invocation{Function: s.Calls, Command: s.Named, Locs: s.Locs, Headers: s.Headers},
		Origin:     s.Origin,
		Request:    (&wire.Request{U: s.U, ID: s.ID}).Key(),
		Node:       s.engine.Self,
	}, true
}
