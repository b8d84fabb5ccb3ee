package mpreg_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
)

func TestHTTPReportsLimitOfMiddleware(t *testing.T) {
	for entry := range 2 {
		synctest.Test(t, func(t *testing.T) {
			h := newHTTPInput(t, entry, false)
			h.register("text", readText)
			handler := http.MaxBytesHandler(h.cluster.Node(entry).Server().HTTP(), 20)
			for _, call := range []string{"POST /call/echo", "POST /run", "PUT /call/text"} {
				for coding, body := range map[string][]byte{"identity": []byte(echoGraph), "gzip": gzipped(echoGraph)} {
					method, path, _ := strings.Cut(call, " ")
					r := httptest.NewRequestWithContext(t.Context(), method, h.url+path, bytes.NewReader(body))
					r.Header.Set("Content-Encoding", coding)
					w := httptest.NewRecorder()
					handler.ServeHTTP(w, r)
					if w.Code != http.StatusRequestEntityTooLarge || !strings.Contains(w.Body.String(), "limit of 20 bytes") {
						t.Errorf("%s, %s, at node %d: status %d, %s", call, coding, entry, w.Code, w.Body)
					}
				}
			}
		})
	}
}

func TestHTTPNamesGzipInShortBody(t *testing.T) {
	onHTTPInputPaths(t, func(_ *testing.T, h *httpInput) {
		h.register("text", readText)
		for _, call := range []string{"POST echo", "PUT text"} {
			h.expectGzip(400, "complete gzip data", call, "", []byte("[1]"))
		}
	})
}

func TestHTTPArgForStringParameter(t *testing.T) {
	onHTTPInputPaths(t, func(_ *testing.T, h *httpInput) {
		h.register("tag", func(name string, _ io.Reader, n int, tags ...string) string {
			return fmt.Sprintf("%s %d %s", name, n, tags)
		})
		h.expect(200, `"2024 7 [true null 1.0 [] q]"`, "PUT tag?arg=2024&arg=7&arg=true&arg=null&arg=1.0&arg=[]&arg=%22q%22", "", nil)

		h.register("mixed", func(string, io.Reader) string { return "string" }, "a")
		h.expect(200, "string", "PUT mixed?arg=1", "", nil)
		h.register("mixed", func(int, io.Reader) string { return "number" }, "b")
		h.expect(200, "number", "PUT mixed?arg=1&at=b", "", nil)
	})
}
