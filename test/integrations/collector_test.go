package integrations_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	semconv "go.opentelemetry.io/otel/semconv/v1.45.0"
	collectorpb "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/mpreg/mpreg/internal/testkit"
)

// collector receives spans as OpenTelemetry's collector does: OTLP in protobuf, over HTTP.
type collector struct {
	url string

	mu    sync.Mutex
	spans []received
}

// received is a span with the name of the service that sent it.
type received struct {
	*tracepb.Span
	service string
}

func newCollector(t *testing.T) *collector {
	t.Helper()
	c := new(collector)
	server := httptest.NewServer(c)
	t.Cleanup(server.Close)
	c.url = server.URL
	return c
}

func (c *collector) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	var export collectorpb.ExportTraceServiceRequest
	if err == nil {
		err = proto.Unmarshal(body, &export)
	}
	if err != nil || r.URL.Path != "/v1/traces" {
		http.Error(w, fmt.Sprint(r.URL, err), http.StatusBadRequest)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, from := range export.GetResourceSpans() {
		service := attributes(from.GetResource().GetAttributes())["service.name"]
		for _, scope := range from.GetScopeSpans() {
			for _, span := range scope.GetSpans() {
				c.spans = append(c.spans, received{span, service})
			}
		}
	}
	w.Header().Set("Content-Type", "application/x-protobuf")
}

// provider returns a provider that sends all spans of a service, and a function that sends those
// that are left.
func (c *collector) provider(t *testing.T, service string) (*sdktrace.TracerProvider, func()) {
	t.Helper()
	exporter, err := otlptracehttp.New(t.Context(), otlptracehttp.WithEndpointURL(c.url+"/v1/traces"))
	testkit.Must(t, err)
	p := sdktrace.NewTracerProvider(sdktrace.WithBatcher(exporter),
		sdktrace.WithResource(resource.NewSchemaless(semconv.ServiceName(service))))
	return p, func() { testkit.Must(t, p.Shutdown(context.WithoutCancel(t.Context()))) }
}

// tree returns a line for each span, indented below its parent's, with the spans to which it
// links. Siblings are sorted.
func (c *collector) tree() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	name := func(s received) string {
		return fmt.Sprintf("%s %s %s", s.service, s.Name, strings.ToLower(strings.TrimPrefix(s.Kind.String(), "SPAN_KIND_")))
	}
	names := make(map[string]string)
	below := make(map[string][]received)
	for _, s := range c.spans {
		names[string(s.SpanId)] = name(s)
		below[string(s.ParentSpanId)] = append(below[string(s.ParentSpanId)], s)
	}
	var b strings.Builder
	var write func(parent, indent string)
	write = func(parent, indent string) {
		list := below[parent]
		slices.SortFunc(list, func(a, b received) int { return strings.Compare(name(a), name(b)) })
		for _, s := range list {
			b.WriteString(indent + name(s))
			if !bytes.Equal(s.TraceId, c.spans[0].TraceId) {
				b.WriteString(" in another trace")
			}
			for _, link := range s.Links {
				b.WriteString(" uses " + names[string(link.SpanId)])
			}
			b.WriteString("\n")
			write(string(s.SpanId), indent+"  ")
		}
	}
	write("", "")
	return b.String()
}

// span returns the attributes of the only span with this service, name and kind.
func (c *collector) span(t *testing.T, service, name string, kind tracepb.Span_SpanKind) map[string]string {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	var found []received
	for _, s := range c.spans {
		if s.service == service && s.Name == name && s.Kind == kind {
			found = append(found, s)
		}
	}
	if len(found) != 1 {
		t.Fatalf("%d spans %s of %s", len(found), name, service)
	}
	return attributes(found[0].Attributes)
}

func attributes(list []*commonpb.KeyValue) map[string]string {
	m := make(map[string]string, len(list))
	for _, a := range list {
		m[a.Key] = a.Value.GetStringValue()
		if n, ok := a.Value.Value.(*commonpb.AnyValue_IntValue); ok {
			m[a.Key] = fmt.Sprint(n.IntValue)
		}
	}
	return m
}
