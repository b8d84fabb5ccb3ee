package mpreg_test

import (
	"bufio"
	"context"
	"io"
	"iter"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// hideWriter makes h call through middleware whose ResponseWriter has no optional methods.
func (h *httpInput) hideWriter() {
	h.mount(func(next http.Handler, w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(struct{ http.ResponseWriter }{w}, r)
	})
}

// mount makes h call node 0 through an application's server with the given middleware.
func (h *httpInput) mount(middleware func(next http.Handler, w http.ResponseWriter, r *http.Request)) {
	network, next := testkit.NewNetwork("app"), h.cluster.Node(0).Server().HTTP()
	transport, _ := h.client.Transport.(*http.Transport)
	transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) { return network.Dial(ctx, "", "app:1") }
	server := &http.Server{Protocols: transport.Protocols, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		middleware(next, w, r)
	})}
	go func() { _ = server.Serve(network["app"]) }()
	h.t.Cleanup(func() { _ = server.Close() })
}

// onHTTPServers runs test over HTTP/1.1 and HTTP/2, with and without hideWriter.
func onHTTPServers(t *testing.T, test func(t *testing.T, h *httpInput)) {
	t.Helper()
	for _, name := range []string{"HTTP1", "HTTP2", "HTTP1/hidden", "HTTP2/hidden"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHTTPInput(t, 0, strings.HasPrefix(name, "HTTP2"))
				if strings.HasSuffix(name, "hidden") {
					h.hideWriter()
				}
				test(t, h)
			})
		})
	}
}

// slowBody returns a body of head, then n times piece with a pause before each, and then tail. Without a
// tail it stalls.
func slowBody(t *testing.T, head, piece string, n int, tail string) io.Reader {
	t.Helper()
	body, w := io.Pipe()
	t.Cleanup(func() { _ = w.Close() })
	go func() {
		_, err := io.WriteString(w, head)
		for ; n > 0 && err == nil; n-- {
			select {
			case <-time.After(inputIdleTimeout * 7 / 10):
				_, err = io.WriteString(w, piece)
			case <-t.Context().Done():
				return
			}
		}
		if tail != "" {
			_, _ = io.WriteString(w, tail)
			_ = w.Close()
		}
	}()
	return body
}

func TestHTTPUploadNeedsProgress(t *testing.T) {
	onHTTPServers(t, func(t *testing.T, h *httpInput) {
		h.register("sum", sumInput)
		h.register("late", func(ctx context.Context, n int) (int, error) {
			testkit.Pass(2 * inputIdleTimeout)
			return n, ctx.Err()
		})
		piece := strings.Repeat(" ", 16<<10)
		h.expect(200, "5\n", "POST late", "", slowBody(t, " ", piece, 30, "5"))
		h.expect(200, "5\n", "POST late", "", slowBody(t, " ", " ", 5, "5"))
		h.expect(200, `{"a":7}`, "POST /run", "", slowBody(t, " ", piece, 30, echoGraph))
		h.expect(200, "5\n", "PUT sum", "", slowBody(t, " ", piece, 30, "5"))
		for _, call := range []string{"POST late", "POST /run", "PUT sum"} {
			h.expect(400, "no data for 10s", call, "", slowBody(t, " ", piece, 2, ""))
			h.expect(400, "less than 65536 bytes arrived in 1m0s", call, "", slowBody(t, strings.Repeat(piece, 8), " ", 100, "5"))
		}
	})
}

func TestHTTPSlowDownload(t *testing.T) {
	onHTTPServers(t, func(t *testing.T, h *httpInput) {
		const size = inputMessageLimit / 2
		h.register("large", func() []byte { return make([]byte, size) })
		transport, _ := h.client.Transport.(*http.Transport)
		transport.HTTP2 = &http.HTTP2Config{MaxReceiveBufferPerStream: 64 << 10}
		response, err := h.open("POST large", "", nil, "Accept", typeOctets)
		testkit.Must(t, err)
		defer response.Body.Close()
		for range size / (32 << 10) {
			testkit.Pass(3 * time.Second)
			_, err := io.CopyN(io.Discard, response.Body, 32<<10)
			testkit.Must(t, err)
		}
	})
}

func TestHTTPIdleConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := testkit.NewNetwork("node")
		nodetest.Serve(t, mpreg.Config{}, mpreg.WithListener(network["node"]))
		conn, err := network.Dial(t.Context(), "", "node:1")
		testkit.Must(t, err)
		defer conn.Close()
		responses := bufio.NewReader(conn)
		for range 2 {
			_, err := io.WriteString(conn, "HEAD /healthz HTTP/1.1\r\nHost: node\r\n\r\n")
			testkit.Must(t, err)
			response, err := http.ReadResponse(responses, &http.Request{Method: http.MethodHead})
			testkit.Must(t, err)
			testkit.Must(t, response.Body.Close())
			testkit.Pass(601 * time.Second)
		}
		if _, err := responses.ReadByte(); err != io.EOF {
			t.Errorf("the abandoned connection ended with %v", err)
		}
	})
}

// pausing yields the index of each pause after that many seconds, but fails after a negative one.
func pausing(seconds ...int) iter.Seq2[int, error] {
	return func(yield func(int, error) bool) {
		for i, s := range seconds {
			testkit.Pass(time.Duration(max(s, -s)) * time.Second)
			if s < 0 {
				yield(0, mpreg.Errorf(2001, "out of numbers"))
				return
			}
			if !yield(i, nil) {
				return
			}
		}
	}
}

func TestHTTPHeartbeats(t *testing.T) {
	const events, beat, end = "text/event-stream", ": keep-alive\n\n", "event: end\ndata: null\n\n"
	onHTTPInputPaths(t, func(t *testing.T, h *httpInput) {
		h.register("pausing", pausing)
		for _, tt := range []struct {
			accept, pauses, want string
			aborted              bool
		}{
			{events, "[16, 14, 14, 31]", beat + "data: 0\n\ndata: 1\n\ndata: 2\n\n" + beat + beat + "data: 3\n\n" + end, false},
			{events, "[]", end, false},
			{events, "[-16]", beat + "event: error\ndata: ", true},
			{typeNDJSON, "[16, 31]", "0\n1\n", false},
		} {
			response, err := h.open("POST pausing", "", strings.NewReader(tt.pauses), "Accept", tt.accept)
			testkit.Must(t, err)
			body, err := io.ReadAll(response.Body)
			_ = response.Body.Close()
			got, _, _ := strings.Cut(string(body), `{"error":{"code":2001`)
			if got != tt.want || (err != nil) != tt.aborted ||
				response.Header.Get("Content-Type") != tt.accept || response.Header.Get("X-Accel-Buffering") != "no" {
				t.Errorf("%+v: got %q, %v, headers %v", tt, body, err, response.Header)
			}
		}
		h.expect(422, "out of numbers", "POST pausing", "", strings.NewReader("[-14]"), "Accept", events)
	})
}

func TestHTTPStreamsWithoutFlush(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			h := newHTTPInput(t, 0, http2)
			h.hideWriter()
			h.register("pausing", pausing)
			h.register("relay", func(in iter.Seq2[int, error]) iter.Seq2[int, error] { return in })
			h.expect(200, "0\n1\n", "POST pausing", "", strings.NewReader("[0, 20]"), "Accept", typeNDJSON)
			h.expect(200, "0\n"+`{"error":{"code":2001`, "POST pausing", "", strings.NewReader("[0, -1]"), "Accept", typeNDJSON)
			h.expect(422, "out of numbers", "POST pausing", "", strings.NewReader("[-20]"), "Accept", "text/event-stream")
			h.expect(200, "1\n2\n2\n3\n", "PUT relay", "", slowBody(t, "1\n", "2\n", 2, "3"), "Accept", typeNDJSON)
		})
	}
}

func TestHTTPStreamAbortsDespiteRecovery(t *testing.T) {
	for _, http2 := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			h := newHTTPInput(t, 0, http2)
			h.mount(func(next http.Handler, w http.ResponseWriter, r *http.Request) {
				defer func() { _ = recover() }()
				next.ServeHTTP(w, r)
			})
			h.register("pausing", pausing)
			response, err := h.open("POST pausing", "", strings.NewReader("[0, -1]"), "Accept", typeNDJSON)
			testkit.Must(t, err)
			defer response.Body.Close()
			if body, err := io.ReadAll(response.Body); err == nil || !strings.Contains(string(body), "out of numbers") {
				t.Errorf("HTTP/2 %t: got %q, %v; want the error and an aborted response", http2, body, err)
			}
		})
	}
}
