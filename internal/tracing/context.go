package tracing

import (
	"context"
	"maps"
	"strings"

	"github.com/mpreg/mpreg/internal/boundary"
	"github.com/mpreg/mpreg/internal/redact"
	"github.com/mpreg/mpreg/internal/wire"
)

// TraceKey is the context key of a *Trace. It is exported for custom context types.
type TraceKey struct{ boundary.Crossing }

// traceContext stores a Trace inline, which saves an allocation over context.WithValue.
type traceContext struct {
	redact.Opaque
	context.Context
	trace Trace
}

func (c *traceContext) Value(key any) any {
	if _, ok := key.(TraceKey); ok {
		return &c.trace
	}
	return c.Context.Value(key)
}

// NewContext returns a context that carries t.
func NewContext(ctx context.Context, t *Trace) context.Context {
	return &traceContext{Context: ctx, trace: *t}
}

// FromContext returns the trace of ctx, or nil.
func FromContext(ctx context.Context) *Trace {
	t, _ := ctx.Value(TraceKey{}).(*Trace)
	return t
}

// ContextWithTrace implements mpreg.ContextWithTrace.
func ContextWithTrace(ctx context.Context, traceparent string, tracestate ...string) context.Context {
	t := newTrace(traceparent, strings.Join(tracestate, ","))
	if t.Parent != "" && t.state == "" {
		if before := FromContext(ctx); before != nil && before.id() == t.id() {
			t.state = before.state
		}
	}
	return &traceContext{Context: ctx, trace: t}
}

// ContextWithRequest calls ContextWithTrace with the trace of r.
func ContextWithRequest(ctx context.Context, r *wire.Request) context.Context {
	return ContextWithTrace(ctx, r.Traceparent, r.Headers[headerTracestate])
}

// TraceFromContext implements mpreg.TraceFromContext.
func TraceFromContext(ctx context.Context) (traceparent, tracestate string) {
	if t := FromContext(ctx); t != nil {
		return t.Parent, t.state
	}
	return "", ""
}

// Extract moves HTTP-style trace headers into the context and returns the remaining headers. It
// does not modify its argument. A tracestate without a trace remains a header.
func Extract(ctx context.Context, headers map[string]string) (context.Context, map[string]string) {
	if len(headers) == 0 {
		return ctx, headers
	}
	var parent, state string
	found := false
	for key, value := range headers {
		if strings.EqualFold(key, headerTraceparent) {
			parent, found = value, true
		} else if strings.EqualFold(key, headerTracestate) {
			state = value
		}
	}
	if !found && state != "" {
		parent, _ = TraceFromContext(ctx)
	}
	if !found && parent == "" {
		return ctx, headers
	}
	headers = maps.Clone(headers)
	maps.DeleteFunc(headers, func(key, _ string) bool {
		return strings.EqualFold(key, headerTraceparent) || strings.EqualFold(key, headerTracestate)
	})
	return ContextWithTrace(ctx, parent, state), headers
}
