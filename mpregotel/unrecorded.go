package mpregotel

import (
	"context"
	"sync"

	"go.opentelemetry.io/otel/trace"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/redact"
)

// Most calls are not recorded, run on the node that received them, and never look at their
// trace. Their contexts therefore create it lazily: when a function starts a span or reads its
// Info, or a command is forwarded.

// unrecorded is the context of a step that is not recorded.
type unrecorded struct {
	redact.Opaque
	context.Context
	parent parentKind
	once   sync.Once
	step   stepContext // Context with the trace; set by once
}

func (c *unrecorded) Value(key any) any {
	switch key {
	case spanKey:
		return c.span()
	case traceKey, stepContextKey{}:
		c.once.Do(c.name)
		return c.step.Value(key)
	}
	return c.Context.Value(key)
}

// name creates the traceparent. Other nodes must learn that the trace is not sampled, even if
// it starts here.
func (c *unrecorded) name() {
	switch c.parent {
	case noParent:
		c.step = withSpan(c.Context, unsampled(), false)
	case parentInSpan:
		c.step = withSpan(c.Context, trace.SpanContextFromContext(c.Context), false)
	case parentInTrace:
		parent, _ := mpreg.TraceFromContext(c.Context)
		c.step = stepContext{Context: c.Context, traceparent: parent}
	}
}

// span returns the context value that OpenTelemetry looks up. It is not cached, because few
// functions need it and they rarely need it twice.
func (c *unrecorded) span() any {
	if c.parent == parentInSpan {
		return c.Context.Value(spanKey)
	}
	c.once.Do(c.name)
	span := spanOf(mpreg.TraceFromContext(c.step.Context))
	return trace.ContextWithSpanContext(context.Background(), span.WithRemote(c.parent == parentInTrace)).Value(spanKey)
}

// The context keys of OpenTelemetry's span and mpreg's trace are unexported, so they are
// captured by observing a lookup.
var (
	spanKey  = keyOf(func(ctx context.Context) { trace.SpanFromContext(ctx) })
	traceKey = keyOf(func(ctx context.Context) { mpreg.TraceFromContext(ctx) })
)

func keyOf(ask func(context.Context)) any {
	asked := &askedContext{Context: context.Background()}
	ask(asked)
	return asked.key
}

// askedContext records the last key that was looked up.
type askedContext struct {
	context.Context
	key any
}

func (c *askedContext) Value(key any) any {
	c.key = key
	return nil
}
