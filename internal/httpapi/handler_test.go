package httpapi

import (
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/engine"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/session"
)

func newTestHandler() *Handler {
	node := nodestate.New("node")
	node.Log = slog.New(slog.DiscardHandler)
	return NewHandler(node, admission.New(node), nil, nil, nil, nil, nil)
}

func TestRoutesBeforeServing(t *testing.T) {
	h := newTestHandler()
	h.HandlePublic("/call/overridden", http.NotFoundHandler())
	for request, want := range map[string]int{
		"GET /healthz":         http.StatusServiceUnavailable,
		"GET /readyz":          http.StatusServiceUnavailable,
		"GET /call/f":          http.StatusMethodNotAllowed,
		"GET /call/overridden": http.StatusNotFound,
		"GET /callback":        http.StatusUpgradeRequired,
		"OPTIONS /run":         http.StatusNoContent,
	} {
		method, path, _ := strings.Cut(request, " ")
		w := httptest.NewRecorder()
		h.HTTP().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), method, path, nil))
		if w.Code != want {
			t.Errorf("%s: status %d, want %d", request, w.Code, want)
		}
	}
}

func TestMisdirectedCallsAreRefusals(t *testing.T) {
	for _, tt := range []struct{ method, path, key, cause string }{
		{"POST", "/api/call/f?token=secret", "", "no such endpoint: /api/call/f;"},
		{"PUT", "/api/call/f", "", "no such endpoint"},
		{"POST", "/f", "", "no such endpoint"},
		{"GET", "/run", "", "method not allowed"}, // as after a redirect
		{"GET", "/", "key", "a WebSocket handshake lacks"},
		{"GET", "/", "", ""},
		{"HEAD", "/favicon.ico", "", ""},
	} {
		h := newTestHandler()
		r := httptest.NewRequestWithContext(t.Context(), tt.method, tt.path, nil)
		r.Header.Set("Sec-WebSocket-Key", tt.key)
		h.HTTP().ServeHTTP(httptest.NewRecorder(), r)
		got := h.node.Refusals.Current()
		if (len(got) == 0) != (tt.cause == "") || len(got) > 0 && !strings.HasPrefix(got[0].Cause, tt.cause) {
			t.Errorf("%+v: got %+v", tt, got)
		}
	}
}

func TestNegotiate(t *testing.T) {
	for accept, want := range map[string]acceptType{
		"":                      "",
		"*/*":                   "",
		"text/event-stream;q=0": "",
		"text/event-stream;q=0, application/json":           typeJSON,
		"application/json;q=0.1, application/x-ndjson":      typeNDJSON,
		"application/json;q=0.1\napplication/x-ndjson":      typeNDJSON,
		"application/cbor;q=0.5, application/json;q=0.5":    typeCBOR,
		"application/cbor; v=1; Q=0.5, application/json":    typeJSON,
		"application/cbor;q=NaN, application/json":          typeCBOR,
		"*/*, text/event-stream":                            typeEvents,
		"*/*, text/event-stream;q=0.5":                      "",
		"*/*, application/*;q=0.1, text/event-stream;q=0.5": typeEvents,
		"application/json;q=0, */*, application/cbor;q=0.1": typeCBOR,
	} {
		if got := negotiate(strings.Split(accept, "\n")); got != want {
			t.Errorf("Accept %q: got %q, want %q", accept, got, want)
		}
	}
}

func TestStreamFormats(t *testing.T) {
	item, err := codec.Encode(codec.CBOR{}, []int{1, 2})
	if err != nil {
		t.Fatal(err)
	}
	for accept, want := range map[string]string{
		"text/html, Text/Event-Stream;q=0.5":      "data: [1,2]\n\nevent: end\ndata: null\n\n",
		"application/x-ndjson, text/event-stream": "[1,2]\n",
	} {
		w := httptest.NewRecorder()
		c := &httpCall{handler: newTestHandler(), w: w, r: new(http.Request), accept: negotiate([]string{accept})}
		c.handler.node.Config.MaxMessageBytes = 100
		c.items = newStreamBuffer(c.handler.admission, nil)
		if err := errors.Join(c.Add(t.Context(), item), c.Flush()); err != nil {
			t.Fatal(err)
		}
		c.endStream()
		if got := w.Body.String(); got != want || !w.Flushed {
			t.Errorf("Accept %s: got %q, flushed %t; want %q", accept, got, w.Flushed, want)
		}
	}
}

func TestErrorStatus(t *testing.T) {
	for _, tt := range []struct {
		code       rpcerr.Code
		limit      string
		status     int
		retryAfter string
	}{
		{rpcerr.ResourceExhausted, "message_bytes", 413, ""},
		{rpcerr.ResourceExhausted, "depth", 413, ""},
		{rpcerr.ResourceExhausted, "max_concurrent", 429, "1"},
		{rpcerr.Unavailable, "", 503, "1"},
		{rpcerr.DeadlineExceeded, "", 504, ""},
		{2001, "", 422, ""},
	} {
		w := httptest.NewRecorder()
		c := &httpCall{handler: newTestHandler(), w: w}
		c.fail(rpcerr.New(tt.code, rpcerr.ExecutedNo, "failed").WithDetail(rpcerr.DetailLimit, tt.limit))
		if got := w.Header().Get("Retry-After"); w.Code != tt.status || got != tt.retryAfter {
			t.Errorf("%+v: got status %d, Retry-After %q", tt, w.Code, got)
		}
	}
}

func TestNoRetryAfterOnceAFunctionMayHaveRun(t *testing.T) {
	for code, status := range map[rpcerr.Code]int{rpcerr.Unavailable: 503, rpcerr.ResourceExhausted: 429} {
		for _, e := range []*rpcerr.Error{
			rpcerr.New(code, rpcerr.ExecutedYes, "ran"),
			rpcerr.New(code, rpcerr.ExecutedMaybe, "may have run"),
			rpcerr.New(code, rpcerr.ExecutedNo, "another command ran").WithDetail("partial", true),
		} {
			w := httptest.NewRecorder()
			(&httpCall{handler: newTestHandler(), w: w}).fail(e)
			if got := w.Header().Get("Retry-After"); w.Code != status || got != "" {
				t.Errorf("%v: got status %d, Retry-After %q", e, w.Code, got)
			}
		}
	}
}

// TestOriginBeforeConfiguration covers the default server, which has no logger until it serves.
func TestOriginBeforeConfiguration(t *testing.T) {
	node := nodestate.New("node")
	sessions := session.NewManager(node, nil, new(registry.Local), nil, nil, new(engine.Engine))
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/call/echo", nil)
	r.Header.Set("Origin", "https://other.example")
	w := httptest.NewRecorder()
	NewHandler(node, nil, nil, nil, sessions, nil, nil).HTTP().ServeHTTP(w, r)
	if w.Code != http.StatusServiceUnavailable {
		t.Errorf("status %d, want 503", w.Code)
	}
}
