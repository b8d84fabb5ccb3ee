package mpreg_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"iter"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/testkit"
)

const echoGraph = `{"cmds": [{"name": "a", "fun": "echo", "args": [7]}]}`

func gzipped(text string) []byte {
	var data bytes.Buffer
	w := gzip.NewWriter(&data)
	_, _ = io.WriteString(w, text) // a buffer cannot fail
	_ = w.Close()
	return data.Bytes()
}

// expectGzip is like expect for a body that claims to be compressed.
func (h *httpInput) expectGzip(status int, part, call, mediaType string, body []byte) {
	h.t.Helper()
	h.expect(status, part, call, mediaType, bytes.NewReader(body), "Content-Encoding", "gzip")
}

func TestHTTPDecodesGzip(t *testing.T) {
	onHTTPInputPaths(t, func(t *testing.T, h *httpInput) {
		h.register("add", func(a, b int) int { return a + b })
		h.register("sum", sumInput)
		h.register("size", func(body io.Reader) (int64, error) { return io.Copy(io.Discard, body) })
		for _, coding := range []string{"gzip", "X-Gzip", "identity, gzip"} {
			h.expect(200, "3\n", "POST add", "", bytes.NewReader(gzipped("[1, 2]")), "Content-Encoding", coding)
		}
		h.expectGzip(200, `"YWJj"`, "POST echo", typeOctets, gzipped("abc"))
		h.expectGzip(200, `{"a":7}`, "POST /run", "", gzipped(echoGraph))
		h.expectGzip(200, "24\n", "PUT sum", "", slices.Concat(gzipped("1\n2"), gzipped(""), gzipped("3\n")))

		large := gzipped(strings.Repeat(" ", 2*inputMessageLimit))
		h.expectGzip(200, "2097152\n", "PUT size", "", large)
		for _, call := range []string{"POST add", "POST /run", "PUT sum"} {
			h.expectGzip(413, "message_bytes", call, "application/json", large)
		}
		h.expectGzip(413, "message_bytes", "POST add", "", bytes.Repeat(gzipped(""), inputMessageLimit/16))
	})
}

func TestHTTPRejectsDamagedGzip(t *testing.T) {
	onHTTPInputPaths(t, func(t *testing.T, h *httpInput) {
		ended := make(chan error, 1)
		h.register("bytes", func(body io.Reader) {
			_, err := io.ReadAll(body)
			ended <- err
		})
		h.register("items", func(in iter.Seq2[int, error]) {
			var last error
			for _, last = range in { //nolint:revive // only the last error matters
			}
			ended <- last
		})
		valid := gzipped("12\n")
		wrongSum := slices.Clone(valid)
		wrongSum[len(valid)-5]++
		damaged := [][]byte{[]byte("12\n"), wrongSum, slices.Concat(valid, []byte("x")), slices.Concat(valid, valid[:10])}
		for n := range valid {
			damaged = append(damaged, valid[:n])
		}
		for _, body := range damaged {
			h.expectGzip(400, " request body: ", "POST echo", typeOctets, body)
			for _, function := range []string{"bytes", "items"} {
				h.expectGzip(400, " request body: ", "PUT "+function, "", body)
				if err := <-ended; err == nil || errors.Is(err, io.EOF) {
					t.Errorf("%s with %q: the input ended with %v", function, body, err)
				}
			}
		}
	})
}

func TestHTTPRejectsOtherEncodings(t *testing.T) {
	onHTTPInputPaths(t, func(t *testing.T, h *httpInput) {
		h.register("text", readText)
		for _, call := range []string{"POST echo", "POST /run", "PUT text"} {
			for _, coding := range []string{"br", "gzip, gzip", "gzip, deflate"} {
				response, err := h.open(call, "", strings.NewReader(echoGraph), "Content-Encoding", coding)
				testkit.Must(t, err)
				testkit.Must(t, response.Body.Close())
				if got := response.Header.Get("Accept-Encoding"); response.StatusCode != http.StatusUnsupportedMediaType || got != "gzip, identity" {
					t.Errorf("%s with %s: status %d, Accept-Encoding %q", call, coding, response.StatusCode, got)
				}
			}
		}
	})
}

// TestHTTPChargesDecompressedBytes holds an unfinished body that is small only while it is compressed.
func TestHTTPChargesDecompressedBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHTTPInput(t, 0, false)
		padding := gzipped(strings.Repeat(" ", inputMessageLimit*3/4) + "5")
		body, w := io.Pipe()
		go func() {
			_, _ = w.Write(padding)
			synctest.Wait()
			h.expectGzip(429, "in_flight_bytes", "POST echo", "", padding)
			_ = w.Close()
		}()
		h.expect(200, "5\n", "POST echo", "", body, "Content-Encoding", "gzip")
	})
}

func TestHTTPAcceptsBOM(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const bom = "\ufeff"
		h := newHTTPInput(t, 0, false)
		h.register("sum", sumInput)
		h.register("text", readText)
		h.expect(200, "7\n", "POST echo", "", strings.NewReader(bom+"[7]"))
		h.expect(200, `{"a":7}`, "POST /run", "", strings.NewReader(bom+echoGraph))
		h.expectGzip(200, "3\n", "PUT sum", typeNDJSON, gzipped(bom+"1\r\n"+bom+"\r\n2"))
		h.expect(200, `"77u/"`, "POST echo", typeOctets, strings.NewReader(bom))
		h.expect(200, bom+"a", "PUT text", "", strings.NewReader(bom+"a"))
	})
}
