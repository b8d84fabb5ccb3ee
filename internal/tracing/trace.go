package tracing

import (
	"maps"
	"strings"

	"github.com/mpreg/mpreg/internal/wire"
)

// Trace is a W3C trace context. The zero value means no trace.
type Trace struct {
	Parent string // the traceparent; never malformed
	state  string // the tracestate; empty if there is no parent
}

// newTrace drops an invalid state, and returns the zero Trace for an invalid parent.
func newTrace(parent, state string) Trace {
	switch {
	case !ValidTraceparent(parent):
		return Trace{}
	case !validTracestate(state):
		return Trace{Parent: parent}
	}
	return Trace{parent, state}
}

// FromRequest returns the trace of an incoming request, or nil.
func FromRequest(r *wire.Request) *Trace {
	if r.Traceparent == "" {
		return nil
	}
	return new(newTrace(r.Traceparent, r.Headers[headerTracestate]))
}

// id returns the trace ID, which all spans of a trace share.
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

// Inject writes t, which may be nil, into an outgoing request.
func (t *Trace) Inject(r *wire.Request) {
	r.Traceparent = ""
	if t != nil {
		r.Traceparent, r.Headers = t.Parent, t.Headers(r.Headers)
	}
}

// Headers returns headers with the tracestate of t. It does not modify its argument.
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
	if _, has := headers[headerTracestate]; has || len(headers) < wire.MaxHeaders { // tracing must not get a call rejected
		headers[headerTracestate] = t.state
	}
	return headers
}

// ValidTraceparent reports whether s consists of a version, trace ID, span ID and flags. Versions
// after 00 may have more fields.
func ValidTraceparent(s string) bool {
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

// IsSampled reports whether a valid traceparent has the sampled flag, which is the lowest bit of its flags.
func IsSampled(traceparent string) bool { return strings.IndexByte("13579bdf", traceparent[54]) >= 0 }

// isHex reports whether s has only lower-case hex digits.
func isHex(s string) bool {
	for _, c := range []byte(s) {
		if !hexDigits[c] {
			return false
		}
	}
	return true
}

// hexDigits is a lookup table, because each traced call validates its traceparent several times.
var hexDigits = [256]bool{
	'0': true, '1': true, '2': true, '3': true, '4': true, '5': true, '6': true, '7': true,
	'8': true, '9': true, 'a': true, 'b': true, 'c': true, 'd': true, 'e': true, 'f': true,
}

// validTracestate reports whether s can be sent as a header.
func validTracestate(s string) bool {
	const maxLen = 8192 // of a header value
	for _, c := range []byte(s) {
		if c < ' ' || c > '~' {
			return false
		}
	}
	return len(s) <= maxLen
}
