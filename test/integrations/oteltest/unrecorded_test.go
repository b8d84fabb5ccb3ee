package oteltest_test

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"go.opentelemetry.io/otel/trace"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregotel"
)

// TestUnrecorded checks that a step that is not recorded has one trace, whatever asks for it and
// in which order: OpenTelemetry, mpreg, or several goroutines of a function at once.
func TestUnrecorded(t *testing.T) {
	const sent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-00"
	provider, spans := recorder()
	tracer := mpregotel.Sampled(provider, 0)
	id, span := trace.TraceID([]byte("0123456789abcdef")), trace.SpanID([]byte("01234567"))
	within := trace.ContextWithSpanContext(t.Context(), trace.NewSpanContext(trace.SpanContextConfig{TraceID: id, SpanID: span}))
	for _, row := range []struct {
		name string
		ctx  context.Context
		step mpreg.Step
		want string // the traceparent; empty if the trace begins here
	}{
		{"a call", t.Context(), call, ""},
		{"a call within a span", within, call, fmt.Sprintf("00-%s-%s-00", id, span)},
		{"a request", mpreg.ContextWithTrace(t.Context(), sent, "a=1"), request, sent},
		{"a request without a trace, while the node serves within a span", within, request, ""},
	} {
		ctx, end := tracer(row.ctx, row.step)
		if end != nil {
			t.Errorf("%s: the end is awaited", row.name)
		}
		var got [8]string
		var readers sync.WaitGroup
		for i := range got {
			readers.Go(func() {
				if i%2 == 0 {
					got[i], _ = mpreg.TraceFromContext(ctx)
					return
				}
				s := trace.SpanContextFromContext(ctx)
				got[i] = fmt.Sprintf("00-%s-%s-%s", s.TraceID(), s.SpanID(), s.TraceFlags())
			})
		}
		readers.Wait()
		want := row.want
		if want == "" {
			want = got[0]
			if len(want) != len(sent) || want[53:] != "00" || want[3:35] == id.String() {
				t.Errorf("%s: began the trace %q", row.name, want)
			}
		}
		for i, trace := range got {
			if trace != want {
				t.Errorf("%s: reader %d found %q, want %q", row.name, i, trace, want)
			}
		}
		_, state := mpreg.TraceFromContext(ctx)
		if s := trace.SpanContextFromContext(ctx); s.TraceState().String() != state || (state == "a=1") != (row.want == sent) {
			t.Errorf("%s: the tracestate is %q for OpenTelemetry, and %q for mpreg", row.name, s.TraceState(), state)
		}
		_, own := provider.Tracer("test").Start(ctx, "own")
		if own.IsRecording() || len(spans.Started()) > 0 {
			t.Errorf("%s: a span of the function is recorded", row.name)
		}
	}
}
