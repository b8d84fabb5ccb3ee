package oteltest_test

import (
	"context"
	"iter"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/otel/attribute"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregotel"
	"github.com/mpreg/mpreg/mpregtest"
)

func attributeOf(span sdktrace.ReadOnlySpan, key attribute.Key) string {
	set := attribute.NewSet(span.Attributes()...)
	value, _ := set.Value(key)
	return value.AsString()
}

func post(ctx context.Context, s *mpreg.Server, path, body, traceparent string) {
	r := httptest.NewRequestWithContext(ctx, http.MethodPost, "http://127.0.0.1"+path, strings.NewReader(body))
	r.Header.Set("Traceparent", traceparent)
	s.HTTP().ServeHTTP(httptest.NewRecorder(), r)
}

// TestUnknownFunctions checks that, on every path, only functions that exist name a span or its rpc.method.
func TestUnknownFunctions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		provider, spans := recorder()
		tracer := mpreg.WithTracer(mpregotel.Tracer(provider))
		deny := mpreg.WithEntryAuthorizer(func(_ context.Context, call *mpreg.Invocation) error {
			if call.Headers["deny"] != "" {
				return mpreg.Errorf(mpreg.PermissionDenied, "denied")
			}
			return nil
		})
		c := mpregtest.NewCluster(t, 2, mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return []mpreg.ServerOption{tracer, deny} }))
		ctx, near, far, client := t.Context(), c.Node(0).Server(), c.Node(1).Server(), c.Node(0).Client(tracer)
		testkit.Must(t, far.Register("real", func(int) iter.Seq2[int, error] { return func(func(int, error) bool) {} }))
		testkit.Must(t, far.Register("nest", func(ctx context.Context, name string) { _, _ = mpreg.FromContext(ctx).Call(ctx, name, 1) }))
		c.WaitConverged()

		for _, function := range []string{"real", "typo"} {
			for path, call := range []func(){
				func() { _, _ = client.Call(ctx, function, "wrong type") },
				func() { _, _ = client.Call(ctx, function, 1) },
				func() { _, _ = client.With(mpreg.At("nowhere")).Call(ctx, function, 1) },
				func() { _, _ = client.With(mpreg.Header("deny", "yes")).Call(ctx, function, 1) },
				func() { _, _ = client.With(mpreg.WaitForRoute(), mpreg.Timeout(time.Second)).Call(ctx, function, 1) },
				func() { _, _ = client.With(mpreg.OnNode(far.ID())).Call(ctx, function, 1) },
				func() { _, _ = client.Call(ctx, "nest", function) },
				func() { _, _ = near.Client().Call(ctx, function, 1) },
				func() {
					for range client.Stream(ctx, function, 1) {
						continue
					}
				},
				func() {
					r := mpreg.NewRequest()
					r.Add(function, r.Add("echo", 1))
					_, _ = client.Do(ctx, r)
				},
				func() { post(ctx, near, "/call/"+function, "1", "") },
				func() {
					post(ctx, near, "/run", `{"refs": "strict", "cmds": [{"name": "a", "fun": "`+function+`", "at_each": ["x"], "optional": {}}]}`, "")
				},
			} {
				before := len(spans.Ended())
				call()
				synctest.Wait()
				named, hidden := 0, 0
				for _, span := range spans.Ended()[before:] {
					method := attributeOf(span, "rpc.method")
					if span.Name() == function || method == function {
						named++
					}
					if span.Name() == "mpreg" && method == "_OTHER" && attributeOf(span, "rpc.method_original") == function {
						hidden++
					}
				}
				if exists := function == "real"; (named > 0) != exists || (hidden > 0) == exists {
					t.Errorf("%s, path %d: %d spans have its name, and %d have _OTHER", function, path, named, hidden)
				}
			}
		}

		before := len(spans.Ended())
		waiting := testkit.Later(func() (mpreg.Value, error) { return client.With(mpreg.WaitForRoute()).Call(ctx, "late") })
		synctest.Wait()
		testkit.Must(t, near.Register("late", func() {}))
		<-waiting
		synctest.Wait()
		if ended := spans.Ended()[before:]; len(ended) != 2 || ended[0].Name() != "late" || ended[1].Name() != "late" {
			t.Errorf("the %d spans of a call that waited for its provider are not named after it", len(ended))
		}
	})
}

// TestHTTPParent checks which span is the parent of an HTTP call on a node that serves within a span.
func TestHTTPParent(t *testing.T) {
	const header, other = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", "00-0af7651916cd43dd8448eb211c80319c-00f067aa0ba902b7-01"
	provider, spans := recorder()
	serving, _ := provider.Tracer("test").Start(mpreg.ContextWithTrace(t.Context(), other), "main")
	serving, stop := context.WithCancel(serving)
	s := nodetest.NewServer(t, mpreg.Config{}, mpreg.WithTracer(mpregotel.Sampled(provider, 1)))
	served := testkit.Later(func() (any, error) { return nil, s.Serve(serving) })
	defer func() { stop(); <-served }()
	testkit.Must(t, s.Ready(serving))

	inSpan, middleware := provider.Tracer("test").Start(serving, "middleware")
	for _, row := range []struct {
		name              string
		ctx               context.Context
		traceparent, want string
	}{
		{"the span of Serve", serving, "", trace.SpanID{}.String()},
		{"a header", serving, header, header[36:52]},
		{"a span of middleware", inSpan, "", middleware.SpanContext().SpanID().String()},
		{"a span of middleware and a header", inSpan, header, middleware.SpanContext().SpanID().String()},
		{"a trace of middleware and a header", mpreg.ContextWithTrace(serving, other), header, other[36:52]},
	} {
		before := len(spans.Started())
		post(row.ctx, s, "/call/echo", "1", row.traceparent)
		if got := spans.Started()[before].Parent().SpanID().String(); got != row.want {
			t.Errorf("%s: the parent is %s, want %s", row.name, got, row.want)
		}
	}
}
