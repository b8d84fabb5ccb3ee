package tracing

import (
	"context"
	"maps"
	"strings"

	"github.com/mpreg/mpreg/internal/wire"
)

// The trace of a call is in its context, and the innermost one counts: for what the function
// finds in its Info, for the calls that it makes, and for a command that is passed on. The fields
// of messages are read when a request comes in, and written when one goes out.

// Trace says where a call belongs in W3C Trace Context. The zero trace is none.
type Trace struct {
	Parent string // the traceparent; never malformed
	state  string // the tracestate; empty if there is no parent
}

// TraceKey is the key for which a context returns its *trace.
type TraceKey struct{}

// traceContext is a context with a trace of its own.
type traceContext struct {
	context.Context
	Trace Trace
}

func (c *traceContext) Value(key any) any {
	if _, ok := key.(TraceKey); ok {
		return &c.Trace
	}
	return c.Context.Value(key)
}

// FromContext returns the trace of ctx, or nil if ctx says nothing of traces.
func FromContext(ctx context.Context) *Trace {
	t, _ := ctx.Value(TraceKey{}).(*Trace)
	return t
}

// ContextWithTrace is documented at mpreg.ContextWithTrace.
func ContextWithTrace(ctx context.Context, traceparent string, tracestate ...string) context.Context {
	t := newTrace(traceparent, strings.Join(tracestate, ","))
	if t.Parent != "" && t.state == "" {
		if before := FromContext(ctx); before != nil && before.id() == t.id() {
			t.state = before.state
		}
	}
	return &traceContext{ctx, t}
}

// TraceFromContext is documented at mpreg.TraceFromContext.
func TraceFromContext(ctx context.Context) (traceparent, tracestate string) {
	if t := FromContext(ctx); t != nil {
		return t.Parent, t.state
	}
	return "", ""
}

// newTrace returns the trace that a caller names. A malformed traceparent names none.
func newTrace(parent, state string) Trace {
	switch {
	case !validTraceparent(parent):
		return Trace{}
	case !validTracestate(state):
		return Trace{Parent: parent}
	}
	return Trace{parent, state}
}

// id returns the part of the traceparent that all spans of the trace share.
func (t *Trace) id() string {
	if t.Parent == "" {
		return ""
	}
	return t.Parent[3:35]
}

const (
	headerTraceparent = "traceparent"
	headerTracestate  = "tracestate"
)

// Inject writes a trace, which may be nil, into a request that goes out.
func (t *Trace) Inject(r *wire.Request) {
	r.Traceparent = ""
	if t != nil {
		r.Traceparent, r.Headers = t.Parent, t.Headers(r.Headers)
	}
}

// Headers returns the headers with the tracestate. It does not change the map.
func (t *Trace) Headers(headers map[string]string) map[string]string {
	if t.Parent == "" || headers[headerTracestate] == t.state {
		return headers
	}
	headers = maps.Clone(headers)
	if t.state == "" {
		delete(headers, headerTracestate)
		return headers
	}
	if headers == nil {
		headers = make(map[string]string, 1)
	}
	if _, has := headers[headerTracestate]; has || len(headers) < wire.MaxHeaders { // a trace must not be why a call is refused
		headers[headerTracestate] = t.state
	}
	return headers
}

// Extract moves a trace from the headers of a call, where programs that know HTTP put it, to
// the context. It does not change the map. A tracestate without a trace stays a header.
func Extract(ctx context.Context, headers map[string]string) (context.Context, map[string]string) {
	if len(headers) == 0 {
		return ctx, headers
	}
	var parent, state string
	found := false
	for key, value := range headers {
		if strings.EqualFold(key, headerTraceparent) {
			parent, found = value, true
		} else if strings.EqualFold(key, headerTracestate) {
			state = value
		}
	}
	if !found && state != "" {
		parent, _ = TraceFromContext(ctx)
	}
	if !found && parent == "" {
		return ctx, headers
	}
	headers = maps.Clone(headers)
	maps.DeleteFunc(headers, func(key, _ string) bool {
		return strings.EqualFold(key, headerTraceparent) || strings.EqualFold(key, headerTracestate)
	})
	return ContextWithTrace(ctx, parent, state), headers
}

// validTraceparent reports whether s is a traceparent of W3C Trace Context: a version, the ids of
// a trace and of a span, and flags. Versions after 00 may have more fields.
func validTraceparent(s string) bool {
	const size = len("00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01")
	if len(s) < size || len(s) > wire.MaxName || s[2] != '-' || s[35] != '-' || s[52] != '-' {
		return false
	}
	version := s[:2]
	if len(s) > size && (version == "00" || s[size] != '-') || version == "ff" {
		return false
	}
	return isHex(version) && isHex(s[3:35]) && isHex(s[36:52]) && isHex(s[53:55]) &&
		strings.Trim(s[3:35], "0") != "" && strings.Trim(s[36:52], "0") != ""
}

// isHex reports whether s has only lower-case hex digits.
func isHex(s string) bool {
	for _, c := range []byte(s) {
		if !hexDigits[c] {
			return false
		}
	}
	return true
}

// hexDigits is a table, because each call of a trace has its traceparent checked several times.
var hexDigits = [256]bool{
	'0': true, '1': true, '2': true, '3': true, '4': true, '5': true, '6': true, '7': true,
	'8': true, '9': true, 'a': true, 'b': true, 'c': true, 'd': true, 'e': true, 'f': true,
}

// validTracestate reports whether s can be sent as a header.
func validTracestate(s string) bool {
	const most = 8192 // of a header's value
	for _, c := range []byte(s) {
		if c < ' ' || c > '~' {
			return false
		}
	}
	return len(s) <= most
}

// FromRequest returns the trace that an incoming request names, or nil.
func FromRequest(r *wire.Request) *Trace {
	if r.Traceparent == "" {
		return nil
	}
	return new(newTrace(r.Traceparent, r.Headers[headerTracestate]))
}

// NewContext returns a context that carries t.
func NewContext(ctx context.Context, t *Trace) context.Context { return &traceContext{ctx, *t} }

// ContextWithRequest is ContextWithTrace for the trace that r names.
func ContextWithRequest(ctx context.Context, r *wire.Request) context.Context {
	return ContextWithTrace(ctx, r.Traceparent, r.Headers[headerTracestate])
}
