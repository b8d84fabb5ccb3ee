package tracing

import (
	"context"

	"github.com/mpreg/mpreg/internal/boundary"
	"github.com/mpreg/mpreg/internal/redact"
)

type baseKey struct{ boundary.Crossing }

// ContextWithHTTP returns the context for the calls of an HTTP request, whose own context is ctx. A trace
// that middleware has put in ctx takes precedence over the headers. base is the context passed to
// Server.Serve: ctx may have inherited a trace or a span from it, which is not the request's.
func ContextWithHTTP(ctx, base context.Context, traceparent string, tracestate ...string) context.Context {
	if t := FromContext(ctx); t == nil || t == FromContext(base) {
		ctx = ContextWithTrace(ctx, traceparent, tracestate...)
	}
	return redact.WithValue(ctx, baseKey{}, base)
}

// HTTPBase returns the base that was passed to [ContextWithHTTP], or nil outside an HTTP request.
func HTTPBase(ctx context.Context) context.Context {
	base, _ := ctx.Value(baseKey{}).(context.Context)
	return base
}
