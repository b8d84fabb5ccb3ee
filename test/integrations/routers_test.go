package integrations_test

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"io"
	"iter"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/go-chi/chi/v5"
	chimiddleware "github.com/go-chi/chi/v5/middleware"
	"github.com/labstack/echo/v4"
	echomiddleware "github.com/labstack/echo/v4/middleware"
	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	"go.opentelemetry.io/otel/propagation"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregotel"
	"github.com/mpreg/mpreg/page"
)

// routers mount a node at /rpc, behind each router's usual middleware.
var routers = map[string]func(*mpreg.Server) http.Handler{
	"ServeMux": func(s *mpreg.Server) http.Handler {
		mux := http.NewServeMux()
		mountInServeMux(mux, s)
		return mux
	},
	"StripPrefix": func(s *mpreg.Server) http.Handler { return http.StripPrefix("/rpc", s.HTTP()) },
	"chi": func(s *mpreg.Server) http.Handler {
		router := chi.NewRouter()
		router.Use(
			chimiddleware.RequestLogger(&chimiddleware.DefaultLogFormatter{Logger: log.New(io.Discard, "", 0)}),
			chimiddleware.Recoverer, chimiddleware.Timeout(time.Minute),
			chimiddleware.Compress(5, "application/json", "application/x-ndjson", "text/html"))
		mountInChi(router, s)
		return router
	},
	"gin": func(s *mpreg.Server) http.Handler {
		gin.SetMode(gin.ReleaseMode)
		router := gin.New()
		router.Use(gin.LoggerWithWriter(io.Discard), gin.RecoveryWithWriter(io.Discard))
		mountInGin(router, s)
		return router
	},
	"echo": func(s *mpreg.Server) http.Handler {
		router := echo.New()
		router.Use(
			echomiddleware.RequestLoggerWithConfig(echomiddleware.RequestLoggerConfig{
				LogValuesFunc: func(echo.Context, echomiddleware.RequestLoggerValues) error { return nil },
			}),
			echomiddleware.Recover(), echomiddleware.ContextTimeout(time.Minute), echomiddleware.Gzip())
		mountInEcho(router, s)
		return router
	},
}

// mounted is a node in a router.
type mounted struct {
	base   string // the URL that callers use
	client *http.Client
	spans  *tracetest.SpanRecorder
	resume chan struct{} // lets the function "pause" continue after its first item
}

// mount serves a node in a router, behind otelhttp. If stripped is not empty, a proxy in front removes it from paths.
func mount(t *testing.T, router func(*mpreg.Server) http.Handler, stripped string) *mounted {
	t.Helper()
	web := httptest.NewUnstartedServer(nil)
	t.Cleanup(web.Close)
	front := web
	if stripped != "" {
		proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: web.Listener.Addr().String()})
		proxy.ErrorLog = log.New(io.Discard, "", 0)
		front = httptest.NewServer(http.StripPrefix(stripped, withBufferedBody(proxy)))
		t.Cleanup(front.Close)
	}
	address := "://" + front.Listener.Addr().String() + stripped + "/rpc"
	m := &mounted{base: "http" + address, spans: tracetest.NewSpanRecorder(), resume: make(chan struct{})}
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(m.spans))
	s := nodetest.NewServer(t, mpreg.Config{}, mpreg.WithMount("ws"+address), mpreg.WithTracer(mpregotel.Tracer(provider)))
	page.Add(s)
	s.HandlePublic("GET /files/", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.URL.String()) }))
	for _, name := range []string{"traced", "a/b", "50% ü?", "rpc/run"} {
		testkit.Must(t, s.Register(name, func() string { return name }))
	}
	testkit.Must(t, s.Register("size", func(body io.Reader) (int64, error) { return io.Copy(io.Discard, body) }))
	testkit.Must(t, s.Register("pause", func(ctx context.Context, fail bool) iter.Seq2[int, error] {
		return func(yield func(int, error) bool) {
			yield(1, nil)
			select {
			case <-m.resume:
			case <-ctx.Done():
			}
			if fail {
				yield(0, mpreg.Errorf(4001, "broken"))
			}
		}
	}))
	web.Config.Handler = otelhttp.NewHandler(router(s), "web",
		otelhttp.WithTracerProvider(provider), otelhttp.WithPropagators(propagation.TraceContext{}))
	web.Start()
	m.client = front.Client()
	nodetest.Run(t, s)
	return m
}

// withBufferedBody reads the request body in advance. The server closes the original when a response begins,
// and a ReverseProxy that has not yet seen its end then breaks the response off.
func withBufferedBody(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		next.ServeHTTP(w, r)
	})
}

func TestRouters(t *testing.T) {
	for name, router := range routers {
		for variant, stripped := range map[string]string{"": "", " behind a proxy": "/api"} {
			t.Run(name+variant, func(t *testing.T) {
				m := mount(t, router, stripped)
				t.Run("calls", m.testCalls)
				t.Run("websocket", m.testWebsocket)
				t.Run("streams", m.testStreams)
				t.Run("redirects", m.testRedirects)
				t.Run("trace", m.testTrace)
				t.Run("OpenAPI", m.testOpenAPI)
			})
		}
	}
}

func (m *mounted) testCalls(t *testing.T) {
	for _, row := range []struct{ method, path, body, want string }{
		{"POST", "/call/echo", "7", "7"},
		{"POST", "/call/a%2Fb", "", `"a/b"`},
		{"POST", "/call/rpc/run", "", `"rpc/run"`},
		{"POST", "/call/50%25%20%C3%BC%3F", "", `"50% ü?"`},
		{"PUT", "/call/size", "12345", "5"},
		{"POST", "/run", `{"cmds": [{"name": "a", "fun": "echo", "args": [1]}]}`, `{"a":1}`},
		{"GET", "/readyz", "", "ok"},
	} {
		if _, got := send(t, m.client, row.method, m.base+row.path, row.body); got != row.want {
			t.Errorf("%s %s = %s, want %s", row.method, row.path, got, row.want)
		}
	}
}

func (m *mounted) testWebsocket(t *testing.T) {
	for _, suffix := range []string{"", "/"} { // the web UI connects to the latter
		client := nodetest.Connect(t, "ws"+strings.TrimPrefix(m.base, "http")+suffix)
		if got, err := mpreg.Call[int](t.Context(), client, "echo", 7); got != 7 || err != nil {
			t.Errorf("echo = %d, %v", got, err)
		}
	}
}

// testStreams checks that an item arrives before the stream ends, and that a failed stream is cut off.
func (m *mounted) testStreams(t *testing.T) {
	for _, row := range []struct{ accept, fail, first string }{
		{"text/event-stream", "false", "data: 1\n"},
		{"application/x-ndjson", "false", "1\n"},
		{"application/x-ndjson", "true", "1\n"},
	} {
		response := open(t, m.client, http.MethodPost, m.base+"/call/pause", row.fail, "Accept", row.accept)
		body := bufio.NewReader(response.Body)
		if line, err := body.ReadString('\n'); line != row.first {
			t.Fatalf("%s: first line %q, %v", row.accept, line, err)
		}
		m.resume <- struct{}{}
		rest, err := io.ReadAll(body)
		testkit.Must(t, response.Body.Close())
		if failed := row.fail == "true"; (err != nil) != failed {
			t.Errorf("%+v: the stream ends with %q, %v", row, rest, err)
		}
	}
}

func (m *mounted) testRedirects(t *testing.T) {
	for _, row := range []struct{ path, final, body string }{
		{"", "/", "<title>mpreg</title>"},
		{"/", "/", "<title>mpreg</title>"},
		{"/page/main.mjs", "/page/main.mjs", "import"},
		{"/files?a=1", "/files/?a=1", "/files/?a=1"},
	} {
		response, body := send(t, m.client, http.MethodGet, m.base+row.path, "")
		if got := response.Request.URL.String(); got != m.base+row.final || !strings.Contains(body, row.body) {
			t.Errorf("GET %s ends at %s with %.80q", row.path, got, body)
		}
	}
}

// testTrace checks that the parent of a call's span is the span of otelhttp, whether or not that has a parent.
// The function's span is a child of the call's.
func (m *mounted) testTrace(t *testing.T) {
	for _, traceparent := range []string{"", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"} {
		before := len(m.spans.Started())
		send(t, m.client, http.MethodPost, m.base+"/call/traced", "", "Traceparent", traceparent)
		spans := m.spans.Started()[before:]
		if len(spans) != 3 || spans[1].Name() != "traced" || !spans[1].Parent().Equal(spans[0].SpanContext()) ||
			spans[2].Parent().SpanID() != spans[1].SpanContext().SpanID() {
			t.Errorf("traceparent %q: %d spans, and the call's is not a child of the request's", traceparent, len(spans))
		}
	}
}

func (m *mounted) testOpenAPI(t *testing.T) {
	response, body := send(t, m.client, http.MethodGet, m.base+"/openapi.json", "")
	var document struct{ Servers []struct{ URL string } }
	testkit.Must(t, json.Unmarshal([]byte(body), &document))
	server, err := response.Request.URL.Parse(document.Servers[0].URL)
	if err != nil || server.String() != m.base+"/" {
		t.Errorf("the server is %v, %v", server, err)
	}
}

// unwrapper is the least that a wrapper of a ResponseWriter must do.
type unwrapper struct{ http.ResponseWriter }

func (w unwrapper) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func TestWrapperWithOnlyUnwrap(t *testing.T) {
	m := mount(t, func(s *mpreg.Server) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.HTTP().ServeHTTP(unwrapper{w}, r) })
	}, "")
	m.testWebsocket(t)
	m.testStreams(t)
}

// TestExpiredContext checks that the timeout of middleware ends HTTP calls, but not websockets.
func TestExpiredContext(t *testing.T) {
	m := mount(t, func(s *mpreg.Server) http.Handler { return chimiddleware.Timeout(0)(s.HTTP()) }, "")
	m.testWebsocket(t)
	if response, body := send(t, m.client, http.MethodPost, m.base+"/call/echo", "1"); response.StatusCode != http.StatusGatewayTimeout {
		t.Errorf("status %d with %s", response.StatusCode, body)
	}
}

func TestTimeoutHandler(t *testing.T) {
	m := mount(t, func(s *mpreg.Server) http.Handler { return http.TimeoutHandler(s.HTTP(), time.Minute, "") }, "")
	m.testCalls(t)
}

// open makes a request. headers holds names and values in turn.
func open(t *testing.T, client *http.Client, method, url, body string, headers ...string) *http.Response {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	testkit.Must(t, err)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	response, err := client.Do(r)
	testkit.Must(t, err)
	return response
}

// send is like open, but also reads the body.
func send(t *testing.T, client *http.Client, method, url, body string, headers ...string) (*http.Response, string) {
	t.Helper()
	response := open(t, client, method, url, body, headers...)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	testkit.Must(t, err)
	return response, strings.TrimSpace(string(text))
}
