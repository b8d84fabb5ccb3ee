package main

import (
	"context"
	"errors"
	"io"

	"github.com/prometheus/client_golang/prometheus"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregotel"
	"github.com/mpreg/mpreg/mpregprom"
)

// watchings are ways to watch a node that echoes.
var watchings = []contender{
	observed("observer", func(s *mpreg.Server) error {
		s.Observe(func(context.Context, mpreg.Event) {})
		return nil
	}),
	observed("metrics", withMetrics),
	traced("tracing 1 %, node only", oneInHundred, nothingTraced),
	traced("tracing 1 %, node and client", oneInHundred, oneInHundred),
	traced("tracing 1 %, both, OpenTelemetry sampler", oneInHundredBySampler, oneInHundredBySampler),
	traced("tracing 100 %, node and client", allTraced, allTraced),
}

func observed(name string, watch func(*mpreg.Server) error) contender {
	return contender{name: name, connect: echoClient(cbor), servers: []server{
		mpregNode(mpreg.Config{}, nil, func(s *mpreg.Server) error {
			return errors.Join(s.Register(echoFunction, echoMessage), watch(s))
		}),
	}}
}

// withMetrics makes metrics of a node for Prometheus.
func withMetrics(s *mpreg.Server) error { return mpregprom.Register(prometheus.NewRegistry(), s) }

// tracing makes a tracer whose spans go to a processor.
type tracing func(sdktrace.SpanProcessor) mpreg.Tracer

func nothingTraced(sdktrace.SpanProcessor) mpreg.Tracer { return nil }

func oneInHundred(p sdktrace.SpanProcessor) mpreg.Tracer {
	return mpregotel.Sampled(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(p)), 0.01)
}

func oneInHundredBySampler(p sdktrace.SpanProcessor) mpreg.Tracer {
	sampler := sdktrace.ParentBased(sdktrace.TraceIDRatioBased(0.01))
	return mpregotel.Tracer(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(p), sdktrace.WithSampler(sampler)))
}

func allTraced(p sdktrace.SpanProcessor) mpreg.Tracer {
	return mpregotel.Tracer(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(p)))
}

// traced returns a contender whose node and client make spans.
func traced(name string, ofNode, ofClient tracing) contender {
	return contender{
		name: name,
		servers: []server{func(ctx context.Context, before []string) (string, io.Closer, error) {
			spans := newRecorder()
			address, node, err := mpregNode(mpreg.Config{}, []mpreg.ServerOption{mpreg.WithTracer(ofNode(spans))}, registerEcho)(ctx, before)
			if err != nil {
				return "", nil, closedBecause(err, spans)
			}
			return address, closers{spans, node}, nil
		}},
		connect: func(ctx context.Context, address string) (client, error) {
			spans := newRecorder()
			c, err := echoClient(cbor, mpreg.WithTracer(ofClient(spans)))(ctx, address)
			if err != nil {
				return client{}, closedBecause(err, spans)
			}
			c.Closer = closers{spans, c.Closer}
			return c, nil
		},
	}
}

// recorder collects spans for an exporter that drops them: what an exporter costs depends on where
// it sends them.
type recorder struct{ sdktrace.SpanProcessor }

func newRecorder() recorder {
	return recorder{sdktrace.NewBatchSpanProcessor(tracetest.NewNoopExporter())}
}

func (r recorder) Close() error { return r.Shutdown(context.Background()) }
