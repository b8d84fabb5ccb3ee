package oteltest_test

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregotel"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// recorder returns a provider, and what it has recorded.
func recorder() (*sdktrace.TracerProvider, *tracetest.SpanRecorder) {
	spans := tracetest.NewSpanRecorder()
	return sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans)), spans
}

// The steps of a call received over a connection.
var (
	call    = mpreg.Step{Kind: mpreg.StepCall, Function: "f"}
	request = mpreg.Step{Kind: mpreg.StepRequest, Function: "f", Peer: "127.0.0.1:50000"}
	hop     = mpreg.Step{Kind: mpreg.StepHop, Function: "f"}
)

// TestParent checks which span is the parent of a step's span, where a context names two.
func TestParent(t *testing.T) {
	const sent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	provider, spans := recorder()
	tracer := mpregotel.Tracer(provider)
	own := provider.Tracer("test")
	for _, row := range []struct {
		name string
		step mpreg.Step
		ctx  func(context.Context) context.Context // from the context of the span "outer"
		want string
	}{
		{"a call within a span", call, func(ctx context.Context) context.Context { return ctx }, "outer"},
		{"a call for which a trace was set", call, func(ctx context.Context) context.Context { return mpreg.ContextWithTrace(ctx, sent) }, "sent"},
		{"a request", request, func(ctx context.Context) context.Context { return mpreg.ContextWithTrace(ctx, sent) }, "sent"},
		{"a request without a trace, while the node serves within a span", request, func(ctx context.Context) context.Context { return ctx }, ""},
		{"a step within a step", hop, func(ctx context.Context) context.Context {
			ctx, _ = tracer(mpreg.ContextWithTrace(ctx, sent), request)
			return ctx
		}, "f"},
		{"a call within a span within a step", call, func(ctx context.Context) context.Context {
			ctx, _ = tracer(mpreg.ContextWithTrace(ctx, sent), request)
			ctx, _ = own.Start(ctx, "inner")
			return ctx
		}, "inner"},
		{"a call within a step, for which a trace was set", call, func(ctx context.Context) context.Context {
			ctx, _ = tracer(ctx, request)
			return mpreg.ContextWithTrace(ctx, sent)
		}, "sent"},
		{"a call within a step, for which the trace was ended", call, func(ctx context.Context) context.Context {
			ctx, _ = tracer(ctx, request)
			return mpreg.ContextWithTrace(ctx, "")
		}, ""},
	} {
		outer, _ := own.Start(t.Context(), "outer")
		ctx, end := tracer(row.ctx(outer), row.step)
		end(nil)
		names := map[trace.SpanID]string{{}: "", trace.SpanID([]byte("\xb7\xad\x6b\x71\x69\x20\x33\x31")): "sent"}
		for _, s := range spans.Started() {
			names[s.SpanContext().SpanID()] = s.Name()
		}
		ended := spans.Ended()
		span := ended[len(ended)-1]
		if got := names[span.Parent().SpanID()]; got != row.want {
			t.Errorf("%s: the parent is %q, want %q", row.name, got, row.want)
		}
		if span.Parent().IsValid() && span.Parent().TraceID() != span.SpanContext().TraceID() {
			t.Errorf("%s: the span is in another trace than its parent", row.name)
		}
		id := span.SpanContext()
		if got, _ := mpreg.TraceFromContext(ctx); got != fmt.Sprintf("00-%s-%s-01", id.TraceID(), id.SpanID()) {
			t.Errorf("%s: the span is %v, and the step runs with %q", row.name, id, got)
		}
	}
}

// TestTracestate checks that a span keeps the tracestate of its trace.
func TestTracestate(t *testing.T) {
	provider, spans := recorder()
	ctx := mpreg.ContextWithTrace(t.Context(), "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "a=1", "b=2")
	ctx, end := mpregotel.Tracer(provider)(ctx, request)
	end(nil)
	_, state := mpreg.TraceFromContext(ctx)
	if got := spans.Ended()[0].SpanContext().TraceState().String(); got != "a=1,b=2" || state != got {
		t.Errorf("the span has %q, the step %q", got, state)
	}
}

// TestTraceFlags checks that the sampled and random flags of a trace are propagated.
func TestTraceFlags(t *testing.T) {
	provider, _ := recorder()
	for _, flags := range []string{"-00", "-01", "-02", "-03"} {
		ctx := mpreg.ContextWithTrace(t.Context(), "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331"+flags)
		ctx, _ = mpregotel.Tracer(provider)(ctx, request)
		if got, _ := mpreg.TraceFromContext(ctx); !strings.HasSuffix(got, flags) {
			t.Errorf("traceparent = %q, want suffix %q", got, flags)
		}
	}
}

// TestFailure checks how a span records an error. It must omit the message, which may quote an
// argument.
func TestFailure(t *testing.T) {
	provider, spans := recorder()
	tracer := mpregotel.Tracer(provider)
	failed := func(code string) []string {
		return []string{"Error", "rpc.status_code=" + code, "mpreg.executed=no", "error.type=" + code}
	}
	for _, row := range []struct {
		step mpreg.Step
		err  error
		want []string
	}{
		{request, nil, []string{"Unset"}},
		{request, &mpreg.Error{Code: mpreg.Internal, Message: "secret", Executed: mpreg.ExecutedNo}, failed("internal")},
		{request, &mpreg.Error{Code: 2001, Message: "secret", Executed: mpreg.ExecutedNo}, failed("2001")},
		{request, &mpreg.Error{Code: mpreg.InvalidArgument, Message: "secret", Executed: mpreg.ExecutedNo}, failed("invalid_argument")[1:3]},
		{call, &mpreg.Error{Code: mpreg.InvalidArgument, Message: "secret", Executed: mpreg.ExecutedNo}, failed("invalid_argument")},
		{hop, errors.New("secret"), []string{"Error", "error.type=_OTHER"}},
	} {
		_, end := tracer(t.Context(), row.step)
		end(row.err)
		ended := spans.Ended()
		span := ended[len(ended)-1]
		var got []string
		if status := span.Status(); status.Code != codes.Unset || row.err == nil {
			got = append(got, status.Code.String()+status.Description)
		}
		for _, a := range span.Attributes() {
			if a.Key == "error.type" || a.Key == "rpc.status_code" || a.Key == "mpreg.executed" {
				got = append(got, fmt.Sprintf("%s=%s", a.Key, a.Value.AsString()))
			}
		}
		if diff := cmp.Diff(row.want, got); diff != "" || len(span.Events()) > 0 {
			t.Errorf("%s, %v (-want +got):\n%s%v", row.step.Kind, row.err, diff, span.Events())
		}
	}
}

// TestCallee checks the attributes of the called node, for any number of functions.
func TestCallee(t *testing.T) {
	provider, spans := recorder()
	tracer := mpregotel.Tracer(provider)
	for i := range 1200 { // more than are remembered, and each twice
		url := []string{"ws://a:1/path?token=secret", "wss://b", "ws://[::1]", ""}[i/2%4]
		want := []string{"server.address=a server.port=1", "server.address=b server.port=443", "server.address=::1 server.port=80", ""}[i/2%4]
		function := fmt.Sprint("f", i/2)
		_, end := tracer(t.Context(), mpreg.Step{Kind: mpreg.StepHop, Function: function, URL: url})
		end(nil)
		span := spans.Ended()[i]
		var got []string
		for _, a := range span.Attributes() {
			got = append(got, fmt.Sprintf("%s=%v", a.Key, a.Value.AsInterface()))
		}
		want = strings.TrimSpace("rpc.system.name=mpreg rpc.method=" + function + " " + want)
		if text := strings.Join(got, " "); text != want || span.Name() != function {
			t.Fatalf("%s %s, want %s", span.Name(), text, want)
		}
	}
}

// TestSampled checks that a trace is recorded as a whole or not at all: by nodes, and by functions
// that make spans of their own.
func TestSampled(t *testing.T) {
	provider, spans := recorder()
	never, always := mpregotel.Sampled(provider, 0), mpregotel.Sampled(provider, 1)
	for _, row := range []struct {
		name        string
		here, there mpreg.Tracer
		want        int
	}{
		{"not recorded", never, always, 0},
		{"recorded", always, never, 4},
	} {
		before := len(spans.Started())
		ctx, _ := row.here(t.Context(), call)
		first, _ := mpreg.TraceFromContext(ctx)
		ctx, _ = row.there(mpreg.ContextWithTrace(t.Context(), first), request)
		ctx, _ = provider.Tracer("test").Start(ctx, "own")
		ctx, _ = row.there(ctx, hop)
		last, _ := mpreg.TraceFromContext(ctx)
		if got := len(spans.Started()) - before; got != row.want {
			t.Errorf("%s: %d spans", row.name, got)
		}
		if len(first) != 55 || first[:35] != last[:35] || first[53:] != last[53:] {
			t.Errorf("%s: the trace %q became %q", row.name, first, last)
		}
	}
}

// TestDependencies checks that a program can choose its SDK and its exporter.
func TestDependencies(t *testing.T) {
	list, err := exec.CommandContext(t.Context(), "go", "list", "-deps", "github.com/mpreg/mpreg/mpregotel").Output()
	if err != nil || !strings.Contains(string(list), "go.opentelemetry.io/otel/trace\n") {
		t.Fatalf("got %v, %s; want the text %q", err, list, "go.opentelemetry.io/otel/trace\n")
	}
	for _, heavy := range []string{"otel/sdk", "otel/exporters", "google.golang.org"} {
		if strings.Contains(string(list), heavy) {
			t.Errorf("the package depends on %s", heavy)
		}
	}
}

// TestNoProvider checks that a program can leave the provider out.
func TestNoProvider(t *testing.T) {
	if mpregotel.Tracer(nil) != nil || mpregotel.Sampled(nil, 1) != nil {
		t.Error("there is a Tracer")
	}
}

func TestSender(t *testing.T) {
	provider, spans := recorder()
	step := request
	step.Sender = "storefront"
	_, end := mpregotel.Tracer(provider)(t.Context(), step)
	end(nil)
	if got := attributeOf(spans.Ended()[0], "mpreg.sender"); got != "storefront" {
		t.Errorf("mpreg.sender = %q, want storefront", got)
	}
}
