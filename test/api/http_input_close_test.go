package mpreg_test

import (
	"io"
	"iter"
	"math/rand/v2"
	"net"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
)

// A halfCloser is a listener that records whether CloseWrite was called on one of its connections.
type halfCloser struct {
	net.Listener
	halfClosed atomic.Bool
}

func (l *halfCloser) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return halfClosingConn{conn, l}, err
}

type halfClosingConn struct {
	net.Conn
	listener *halfCloser
}

func (c halfClosingConn) CloseWrite() error {
	c.listener.halfClosed.Store(true)
	return nil
}

type wrappedWriter struct{ http.ResponseWriter }

func (w wrappedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// TestHTTPInputLetsSenderReadEarlyResponse checks that the server closes in two steps while the body is still arriving. A
// single step resets the connection, which can destroy the response.
func TestHTTPInputLetsSenderReadEarlyResponse(t *testing.T) {
	const expect = "Expect: 100-continue\r\n"
	for name, row := range map[string]struct {
		function, headers, status string
		endless                   bool
	}{
		"plain":                           {"first", "", "200 OK", true},
		"100 Continue":                    {"first", expect, "200 OK", true},
		"100 Continue, streamed response": {"ignore", expect + "Accept: application/x-ndjson\r\n", "200 OK", true},
		"rejected before 100 Continue":    {"missing", expect, "503 Service Unavailable", true},
		"complete body":                   {"all", expect + "Connection: close\r\n", "200 OK", false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHTTPInput(t, 0, false)
				h.register("first", func(body io.Reader) (int, error) { return body.Read(make([]byte, 1)) })
				h.register("all", io.ReadAll)
				h.register("ignore", func(io.Reader) iter.Seq2[int, error] {
					return func(yield func(int, error) bool) {
						yield(1, nil)
						testkit.Pass(time.Second)
					}
				})
				network := testkit.NewNetwork("app")
				listener, handler := &halfCloser{Listener: network["app"]}, h.cluster.Node(0).Server().HTTP()
				server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					handler.ServeHTTP(wrappedWriter{w}, r)
				})}
				go func() { _ = server.Serve(listener) }()
				defer server.Close()
				conn, err := network.Dial(t.Context(), "", "app:1")
				testkit.Must(t, err)
				defer conn.Close()
				head := "PUT /call/" + row.function + " HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n" + row.headers + "\r\n"
				request := io.MultiReader(strings.NewReader(head+"7fffffff\r\n"), rand.NewChaCha8([32]byte{}))
				if !row.endless {
					request = strings.NewReader(head + "1\r\nx\r\n0\r\n\r\n")
				}
				go func() { _, _ = io.Copy(conn, request) }()
				response, _ := readText(conn)
				want := row.endless
				if row.function == "missing" && strings.HasPrefix(runtime.Version(), "go1.26") {
					want = false // a burst of rejections must not hold more sockets than the server does by itself
				}
				if got := listener.halfClosed.Load(); got != want || !strings.Contains(response, row.status) {
					t.Errorf("closed in two steps: %v, want %v; the response is %q", got, want, response)
				}
			})
		})
	}
}
