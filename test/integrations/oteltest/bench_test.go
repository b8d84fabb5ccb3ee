package oteltest_test

import (
	"context"
	"testing"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregotel"
)

// BenchmarkTracer measures the common case of unsampled spans: the client's root span and the
// node's request span.
func BenchmarkTracer(b *testing.B) {
	tracer := mpregotel.Tracer(sdktrace.NewTracerProvider(sdktrace.WithSampler(sdktrace.ParentBased(sdktrace.NeverSample()))))
	call := mpreg.Step{Kind: mpreg.StepCall, Command: "f", Function: "f", URL: "ws://127.0.0.1:6747"}
	ctx, _ := tracer(b.Context(), call)
	request := mpreg.Step{Kind: mpreg.StepRequest, Request: "1", Command: "f", Function: "f", Node: "a", NodeID: "1", Peer: "127.0.0.1:50000"}
	parent, _ := mpreg.TraceFromContext(ctx)
	for name, row := range map[string]struct {
		ctx  context.Context
		step mpreg.Step
	}{
		"call":    {b.Context(), call},
		"request": {mpreg.ContextWithTrace(b.Context(), parent), request},
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				tracer(row.ctx, row.step)
			}
		})
	}
}
