package mpreg_test

import (
	"bufio"
	"fmt"
	"io"
	"iter"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestHTTPRespondsWhileBodyIsOpen has a caller that expects "100 Continue", sends one item, and then
// waits for the response. It uses real time, because a bubble would hang on a lock instead of failing.
func TestHTTPRespondsWhileBodyIsOpen(t *testing.T) {
	t.Parallel()
	provider := nodetest.Serve(t, mpreg.Config{Name: "provider"})
	provider.MustRegister("first", func(in iter.Seq2[int, error]) (int, error) {
		for n, err := range in {
			return n, err
		}
		return 0, io.ErrUnexpectedEOF
	})
	provider.MustRegister("echo_each", func(in iter.Seq2[int, error]) iter.Seq2[int, error] { return in })
	provider.MustRegister("sum", sumInput)
	relay := nodetest.Serve(t, mpreg.Config{Name: "relay", Peers: []string{provider.URL()}})
	testkit.Eventually(t, "the relay to know the last registration", func() bool {
		_, err := relay.Client().Call(t.Context(), "sum", []int{1})
		return err == nil
	})
	wrapped := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		type withoutUnwrap struct {
			http.ResponseWriter
			http.Hijacker
			http.Flusher
		}
		provider.HTTP().ServeHTTP(withoutUnwrap{w, w.(http.Hijacker), w.(http.Flusher)}, r)
	}))
	t.Cleanup(wrapped.Close)

	for _, test := range []struct {
		name, call, accept string
		status             int
		firstLine          string // a part of it
	}{
		{"duplex", "echo_each", typeNDJSON, 200, "21"},
		{"events", "echo_each", "text/event-stream", 200, "data: 21"},
		{"early result", "first", "application/json", 200, "21"},
		{"timeout", "sum?timeout=50ms", "application/json", 504, "deadline_exceeded"},
		{"rejected stream", "echo_each?arg=1", typeNDJSON, 400, "invalid_argument"},
	} {
		for path, url := range map[string]string{"direct": provider.URL(), "relayed": relay.URL(), "middleware": wrapped.URL} {
			for framing, item := range map[string]string{"Transfer-Encoding: chunked": "3\r\n21\n\r\n", "Content-Length: 100": "21\n"} {
				t.Run(test.name+","+path+","+framing, func(t *testing.T) {
					t.Parallel()
					status, line := putOneItem(t, url, test.call, "Accept: "+test.accept+"\r\n"+framing, item)
					if status != test.status || !strings.Contains(line, test.firstLine) {
						t.Errorf("got status %d and %q, want %d and %q", status, line, test.status, test.firstLine)
					}
				})
			}
		}
	}
}

// putOneItem starts an upload, sends item if the node asks for the body, and leaves the body open.
func putOneItem(t *testing.T, url, call, headers, item string) (status int, firstLine string) {
	t.Helper()
	_, host, _ := strings.Cut(url, "://")
	conn, err := net.Dial("tcp", host)
	testkit.Must(t, err)
	defer conn.Close()
	testkit.Must(t, conn.SetDeadline(time.Now().Add(testkit.Patience)))
	fmt.Fprintf(conn, "PUT /call/%s HTTP/1.1\r\nHost: %s\r\nExpect: 100-continue\r\nContent-Type: %s\r\n%s\r\n\r\n",
		call, host, typeNDJSON, headers)
	for responses := bufio.NewReader(conn); ; {
		response, err := http.ReadResponse(responses, nil)
		testkit.Must(t, err)
		if response.StatusCode != http.StatusContinue {
			firstLine, _ = bufio.NewReader(response.Body).ReadString('\n')
			return response.StatusCode, firstLine
		}
		fmt.Fprint(conn, item)
	}
}
