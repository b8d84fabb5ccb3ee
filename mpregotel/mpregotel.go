// Package mpregotel makes OpenTelemetry spans of the calls of nodes and clients:
//
//	tracer := mpreg.WithTracer(mpregotel.Tracer(provider))
//	server, err := mpreg.NewServer(cfg, tracer)
//	client := mpreg.NewClient(url, tracer)
//
// A call is one trace over all nodes that take part. The traces of other instrumentations go on in
// it: the span in the context of a call is the parent of the call's span, and the context of a
// function has the span that is the parent of what the function does. Between programs, the trace
// travels as W3C Trace Context, whatever propagators the process has.
//
// Spans follow the conventions of OpenTelemetry for remote procedure calls. They have no arguments,
// results, headers or tokens, and no error messages, because those may repeat arguments.
package mpregotel

import (
	"context"
	"math/rand/v2"
	"slices"

	"go.opentelemetry.io/otel/trace"

	"github.com/mpreg/mpreg"
)

// Tracer returns a Tracer whose spans go to provider. It is for [mpreg.WithTracer], and any number
// of nodes and clients can share it. The provider's sampler is asked about each span. Without a
// provider Tracer returns nil, and there are no spans.
func Tracer(provider trace.TracerProvider) mpreg.Tracer {
	if provider == nil {
		return nil
	}
	t := newTracer(provider)
	return func(ctx context.Context, step mpreg.Step) (context.Context, func(error)) {
		kind, _ := parentOf(ctx, &step)
		return t.begin(underParent(ctx, kind), &step)
	}
}

// Sampled is [Tracer] for programs with many calls. Only a share of the traces that begin here is
// recorded, such as 0.01. A trace that comes from a caller is recorded if the caller records it.
// OpenTelemetry's samplers can do the same, but cost two to three times as much for each call that
// is not recorded. The provider's sampler is asked about the others, so leave it at its default.
func Sampled(provider trace.TracerProvider, share float64) mpreg.Tracer {
	if provider == nil {
		return nil
	}
	t := newTracer(provider)
	return func(ctx context.Context, step mpreg.Step) (context.Context, func(error)) {
		kind, recorded := parentOf(ctx, &step)
		if recorded || kind == noParent && rand.Float64() < share {
			return t.begin(underParent(ctx, kind), &step)
		}
		return &unrecorded{Context: ctx, parent: kind}, nil
	}
}

// tracer makes a span of each step.
type tracer struct {
	trace.Tracer
	starts starts
}

func newTracer(provider trace.TracerProvider) *tracer {
	return &tracer{Tracer: provider.Tracer("github.com/mpreg/mpreg/mpregotel", trace.WithSchemaURL(schemaURL))}
}

// begin does what an [mpreg.Tracer] does, for a context that has the parent of the span. Samplers
// see the attributes that the span starts with; only a span that is recorded gets the others.
func (t *tracer) begin(ctx context.Context, step *mpreg.Step) (context.Context, func(error)) {
	kind := kindOf(step)
	options := t.starts.of(kind, step)
	if len(step.Uses) > 0 {
		options = append(slices.Clip(options), trace.WithLinks(links(step.Uses)...))
	}
	name := step.Function
	if name == "" {
		name = system.Value.AsString()
	}
	ctx, span := t.Start(ctx, name, options...)
	id, recorded := span.SpanContext(), span.IsRecording()
	if !id.IsValid() {
		return ctx, nil
	}
	inner := withSpan(ctx, id, recorded)
	if !recorded {
		return &inner, nil
	}
	span.SetAttributes(details(step)...)
	return &inner, func(err error) {
		if err != nil {
			fail(span, kind, err)
		}
		span.End()
	}
}

// kindOf returns the kind of a step's span. A request that came from within the node is part of
// what runs there.
func kindOf(step *mpreg.Step) trace.SpanKind {
	switch {
	case step.Kind == mpreg.StepCall, step.Kind == mpreg.StepHop:
		return trace.SpanKindClient
	case step.Kind == mpreg.StepRequest && step.Peer != "":
		return trace.SpanKindServer
	default:
		return trace.SpanKindInternal
	}
}

// system is the attribute that all spans have.
var system = keySystem.String("mpreg")
