package integrations_test

import (
	"errors"
	"slices"
	"testing"

	"go.opentelemetry.io/otel/attribute"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	semconv "go.opentelemetry.io/otel/semconv/v1.45.0"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregotel"
)

// TestSemanticConventions compares spans with the semconv package, whose constants mpregotel repeats.
func TestSemanticConventions(t *testing.T) {
	spans := tracetest.NewSpanRecorder()
	tracer := mpregotel.Tracer(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans)))
	for i, row := range []struct {
		step mpreg.Step
		err  error
		want []attribute.KeyValue
	}{
		{
			mpreg.Step{Kind: mpreg.StepCall, Function: "f", URL: "ws://a:1"},
			errors.New("failed"),
			[]attribute.KeyValue{
				semconv.RPCSystemNameKey.String("mpreg"), semconv.RPCMethod("_OTHER"), semconv.RPCMethodOriginal("f"),
				semconv.ServerAddress("a"), semconv.ServerPort(1), semconv.ErrorTypeOther,
			},
		},
		{mpreg.Step{Kind: mpreg.StepCall, Function: "f"}, nil, []attribute.KeyValue{semconv.RPCMethod("f")}},
		{
			mpreg.Step{Kind: mpreg.StepRequest, Peer: "127.0.0.1:2"},
			&mpreg.Error{Code: mpreg.Internal},
			[]attribute.KeyValue{
				semconv.NetworkPeerAddress("127.0.0.1"), semconv.NetworkPeerPort(2),
				semconv.RPCStatusCode("internal"), semconv.ErrorTypeKey.String("internal"),
			},
		},
	} {
		_, end := tracer(t.Context(), row.step)
		end(row.err)
		span := spans.Ended()[i]
		if got := span.InstrumentationScope().SchemaURL; got != semconv.SchemaURL {
			t.Errorf("schema URL = %q, want %q", got, semconv.SchemaURL)
		}
		for _, want := range row.want {
			if !slices.Contains(span.Attributes(), want) {
				t.Errorf("%s: attributes %v lack %v", row.step.Kind, span.Attributes(), want)
			}
		}
	}
}
