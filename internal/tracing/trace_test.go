package tracing_test

import (
	"maps"
	"strconv"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/tracing"
	"github.com/mpreg/mpreg/internal/wire"
)

const parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"

func TestTraceparentValidation(t *testing.T) {
	for text, valid := range map[string]bool{
		parent:                              true,
		"01" + parent[2:] + "-x":            true,
		parent + "-x":                       false,
		"ff" + parent[2:]:                   false,
		parent[:54]:                         false,
		strings.ToUpper(parent):             false,
		parent[:36] + "0000000000000000-01": false,
	} {
		if got := tracing.FromRequest(&wire.Request{Traceparent: text}); (got.Parent == text) != valid {
			t.Errorf("%q: got %q, want valid = %t", text, got.Parent, valid)
		}
	}
}

func TestStateIsInheritedWithinTrace(t *testing.T) {
	ctx := tracing.ContextWithTrace(t.Context(), parent, "a=1", "b=2")
	for child, want := range map[string]string{
		parent[:36] + "1111111111111111-01": "a=1,b=2",
		"00-1" + parent[4:]:                 "",
	} {
		if _, got := tracing.TraceFromContext(tracing.ContextWithTrace(ctx, child)); got != want {
			t.Errorf("%s: state %q, want %q", child, got, want)
		}
	}
}

func TestExtractAndInject(t *testing.T) {
	headers := map[string]string{"TraceParent": parent, "TraceState": "a=1", "other": "x"}
	ctx, rest := tracing.Extract(t.Context(), headers)
	r := &wire.Request{EndToEnd: wire.EndToEnd{Headers: rest}}
	tracing.FromContext(ctx).Inject(r)
	if r.Traceparent != parent || !maps.Equal(r.Headers, map[string]string{"tracestate": "a=1", "other": "x"}) {
		t.Errorf("injected %q, %v", r.Traceparent, r.Headers)
	}
	if len(headers) != 3 || len(rest) != 1 {
		t.Errorf("inputs were modified: %v, %v", headers, rest)
	}
}

func TestStateRespectsHeaderLimit(t *testing.T) {
	headers := make(map[string]string)
	for i := range wire.MaxHeaders {
		headers[strconv.Itoa(i)] = "x"
	}
	trace := tracing.FromContext(tracing.ContextWithTrace(t.Context(), parent, "a=1"))
	if got := len(trace.Headers(headers)); got != wire.MaxHeaders {
		t.Errorf("%d headers, want %d", got, wire.MaxHeaders)
	}
}
