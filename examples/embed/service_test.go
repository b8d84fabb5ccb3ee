package main

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestRoutes(t *testing.T) {
	testkit.Slow(t)
	s := newTestService(t, slog.New(slog.DiscardHandler))
	start(t, s)
	c := newCustomer(t, "http://"+s.listener.Addr().String())
	for _, test := range []struct {
		name, method, path, body string
		status                   int
		answer                   string
	}{
		{"no orders", "GET", "/orders", "", 200, `[]`},
		{"order", "POST", "/orders", `{"product":"coffee","quantity":100}`, 201, `{"id":1,"product":"coffee","quantity":100,"cents":45000}`},
		{"listed", "GET", "/orders", "", 200, `[{"id":1,"product":"coffee","quantity":100,"cents":45000}]`},
		{"unknown product", "POST", "/orders", `{"product":"gold","quantity":1}`, 404, `{"error":"\"gold\" is not sold here"}`},
		{"too many", "POST", "/orders", `{"product":"tea","quantity":101}`, 400, `{"error":"invalid args[0]: quantity fails rule \"lte=100\""}`},
		{"too long", "POST", "/orders", strings.Repeat(" ", maxBody+1), 413, `{"error":"Request Entity Too Large"}`},
		{"wrong method", "DELETE", "/orders", "", 405, "Method Not Allowed"},
		{"unknown path", "GET", "/", "", 404, "404 page not found"},
		{"health", "GET", "/health", "", 200, `{"node":"orders","state":"running"}`},
	} {
		t.Run(test.name, func(t *testing.T) {
			c.at(t).expect(test.method, test.path, test.body, test.status, test.answer)
		})
	}

	for body, step := range map[string]string{
		``: "encode", `{`: "encode", `{} {}`: "encode", `7`: "decode", `{"product":"tea","quantity":"1"}`: "decode",
	} {
		status, answer, _ := c.ask("POST", "/orders", body)
		if status != http.StatusBadRequest || !strings.HasPrefix(answer, `{"error":"cannot `+step+" args[0]") {
			t.Errorf("order %q: %d %s, want 400 and what is wrong with args[0]", body, status, answer)
		}
	}
	c.expect("GET", "/orders", "", 200, `[{"id":1,"product":"coffee","quantity":100,"cents":45000}]`)
}

// Calls in flight at shutdown complete, although the port is closed.
func TestStop(t *testing.T) {
	testkit.Slow(t)
	log := logBuffer{stopped: make(chan struct{})}
	s := newTestService(t, slog.New(slog.NewTextHandler(&log, nil)))
	begun, released := make(chan struct{}), make(chan struct{})
	release := sync.OnceFunc(func() { close(released) })
	defer release() // before start's cleanup waits for the running call
	err := s.node.Register("slow", func() string {
		close(begun)
		<-released
		return "done"
	})
	if err != nil {
		t.Fatal(err)
	}
	stop, served := start(t, s)
	node := mpreg.NewClient(s.node.URL())
	defer node.Close()
	answered := make(chan error, 1)
	go func() {
		got, err := mpreg.Call[string](t.Context(), node, "slow")
		if err == nil && got != "done" {
			err = errors.New("slow returned " + got)
		}
		answered <- err
	}()
	<-begun
	stop()

	testkit.Eventually(t, "the drain", func() bool { return s.node.Ready(t.Context()) != nil })
	late := mpreg.NewClient(s.node.URL())
	defer late.Close()
	if _, err := late.Call(t.Context(), "orders.list"); !errors.Is(err, mpreg.Unavailable) {
		t.Errorf("a new client got %v, want Unavailable", err)
	}
	select {
	case err := <-served:
		t.Fatalf("serve returned %v while a function ran", err)
	default:
	}

	release()
	if err := <-answered; err != nil {
		t.Errorf("in-flight call: %v", err)
	}
	if err := <-served; err != nil {
		t.Errorf("serve returned %v", err)
	}
	if logged, line := log.final(t), `msg="node started" part=mpreg node=orders`; !strings.Contains(logged, line) {
		t.Errorf("the service's logger has no line with %s:\n%s", line, logged)
	}
}

// The service stops if its HTTP server fails.
func TestListenerFails(t *testing.T) {
	testkit.Slow(t)
	s := newTestService(t, slog.New(slog.DiscardHandler))
	_, served := start(t, s)
	s.listener.Close()
	if err := <-served; !errors.Is(err, net.ErrClosed) {
		t.Errorf("serve returned %v, want net.ErrClosed", err)
	}
}

func TestHTTPStatus(t *testing.T) {
	for _, test := range []struct {
		err  error
		want int
	}{
		{mpreg.Errorf(unknownProduct, "none"), 404},
		{mpreg.Errorf(mpreg.InvalidArgument, "no"), 400},
		{mpreg.Errorf(mpreg.Unauthenticated, "who"), 401},
		{mpreg.Errorf(mpreg.PermissionDenied, "not you"), 403},
		{mpreg.Errorf(mpreg.ResourceExhausted, "full"), 429},
		{mpreg.Errorf(mpreg.Unavailable, "gone"), 503},
		{mpreg.Errorf(mpreg.DeadlineExceeded, "late"), 504},
		{mpreg.Errorf(mpreg.Internal, "a panic"), 500},
		{&mpreg.Error{Code: mpreg.NotFound, Executed: mpreg.ExecutedNo}, 503}, // a function of ours is missing, not a product
		{errors.New("odd"), 500},
	} {
		w := httptest.NewRecorder()
		routes := api{log: testkit.Quiet}
		routes.fail(w, httptest.NewRequest(http.MethodGet, "/orders", nil), test.err)
		if got := w.Code; got != test.want {
			t.Errorf("%v: status %d, want %d", test.err, got, test.want)
		}
	}
}

func newTestService(t *testing.T, log *slog.Logger) *service {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s, err := newService(l, log)
	if err != nil {
		t.Fatal(err, l.Close())
	}
	return s
}

// start runs s until stop is called or the test ends. Test cleanup waits for s
// to stop.
func start(t *testing.T, s *service) (stop func(), served <-chan error) {
	t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	done := make(chan struct{})
	go func() {
		defer close(done)
		ended <- s.serve(ctx)
	}()
	t.Cleanup(func() {
		stop()
		<-done
	})
	if err := s.node.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	return stop, ended
}

// customer sends requests to the routes of a service.
type customer struct {
	t    *testing.T
	base string
	http *http.Client
}

func newCustomer(t *testing.T, base string) *customer {
	c := &customer{t, base, &http.Client{Transport: new(http.Transport)}}
	t.Cleanup(c.http.CloseIdleConnections)
	return c
}

func (c *customer) at(t *testing.T) *customer { return &customer{t, c.base, c.http} }

func (c *customer) ask(method, path, body string) (status int, answer string, header http.Header) {
	c.t.Helper()
	r, err := http.NewRequestWithContext(c.t.Context(), method, c.base+path, strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	resp, err := c.http.Do(r)
	if err != nil {
		c.t.Fatal(err)
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err != nil {
		c.t.Fatal(err)
	}
	return resp.StatusCode, strings.TrimSpace(string(data)), resp.Header
}

func (c *customer) expect(method, path, body string, status int, answer string) {
	c.t.Helper()
	if got, text, _ := c.ask(method, path, body); got != status || text != answer {
		c.t.Errorf("%s %s: %d %s\nwant %d %s", method, path, got, text, status, answer)
	}
}

// logBuffer collects the service's log. The node logs asynchronously, so lines can arrive after
// serve has returned.
type logBuffer struct {
	stopped chan struct{} // closed by the node's last line

	mu   sync.Mutex
	text bytes.Buffer
}

func (b *logBuffer) Write(line []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if bytes.Contains(line, []byte(`msg="node stopped"`)) {
		close(b.stopped)
	}
	return b.text.Write(line)
}

// final waits for the node's last line and returns the log.
func (b *logBuffer) final(t *testing.T) string {
	t.Helper()
	select {
	case <-b.stopped:
	case <-time.After(time.Minute):
		t.Error("the node never logged that it stopped")
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}
