package dashboards_test

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"
)

// A spanRecorder is a provider that keeps every span. It stands in for the OpenTelemetry SDK, which this module must not require.
type spanRecorder struct {
	noop.TracerProvider
	mu    sync.Mutex
	ended []*span
}

func (r *spanRecorder) Tracer(string, ...trace.TracerOption) trace.Tracer {
	return spanStarter{recorder: r}
}

// endedIn returns the finished spans of a trace.
func (r *spanRecorder) endedIn(traceID string) []*span {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.ended), func(s *span) bool { return s.own.TraceID().String() != traceID })
}

type spanStarter struct {
	noop.Tracer
	recorder *spanRecorder
}

func (t spanStarter) Start(ctx context.Context, name string, opts ...trace.SpanStartOption) (context.Context, trace.Span) {
	config := trace.NewSpanStartConfig(opts...)
	s := &span{recorder: t.recorder, name: name, parent: trace.SpanContextFromContext(ctx), attributes: config.Attributes(), start: time.Now()}
	own := trace.SpanContextConfig{TraceID: s.parent.TraceID(), TraceFlags: trace.FlagsSampled}
	binary.BigEndian.PutUint64(own.SpanID[:], rand.Uint64())
	if !own.TraceID.IsValid() {
		copy(own.TraceID[:], own.SpanID[:])
	}
	s.own = trace.NewSpanContext(own)
	return trace.ContextWithSpan(ctx, s), s
}

type span struct {
	noop.Span
	recorder    *spanRecorder
	name        string
	own, parent trace.SpanContext
	attributes  []attribute.KeyValue
	start       time.Time
	duration    time.Duration
}

func (s *span) SpanContext() trace.SpanContext { return s.own }

func (s *span) IsRecording() bool { return true }

func (s *span) SetName(name string) { s.name = name }

func (s *span) SetAttributes(attributes ...attribute.KeyValue) {
	s.attributes = slices.Concat(s.attributes, attributes)
}

func (s *span) End(...trace.SpanEndOption) {
	s.duration = time.Since(s.start)
	s.recorder.mu.Lock()
	defer s.recorder.mu.Unlock()
	s.recorder.ended = append(s.recorder.ended, s)
}
