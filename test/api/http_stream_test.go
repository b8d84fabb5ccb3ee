package mpreg_test

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"iter"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

const typeEvents = "text/event-stream"

// numbered yields the numbers from 0 to n-1.
func numbered(n int) iter.Seq2[int, error] {
	return func(yield func(int, error) bool) {
		for i := range n {
			if !yield(i, nil) {
				return
			}
		}
	}
}

// gatedWriter is a ResponseWriter whose flushes are counted, and wait until open is closed.
type gatedWriter struct {
	http.ResponseWriter
	open    <-chan struct{}
	flushes *atomic.Int64
}

func (w gatedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w gatedWriter) FlushError() error {
	w.flushes.Add(1)
	<-w.open
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// gateFlushes makes h call through a gatedWriter.
func (h *httpInput) gateFlushes() (open chan struct{}, flushes *atomic.Int64) {
	open = make(chan struct{})
	flushes = new(atomic.Int64)
	h.mount(func(next http.Handler, w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(gatedWriter{w, open, flushes}, r)
	})
	return open, flushes
}

// readStream calls function, and returns as much of the response as arrives.
func (h *httpInput) readStream(function, accept string) (string, error) {
	response, err := h.open("POST "+function, "", nil, "Accept", accept)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	return readText(response.Body)
}

// onHTTPStreams runs test for both stream formats, over HTTP/1.1 and HTTP/2. format is that of an item.
func onHTTPStreams(t *testing.T, test func(t *testing.T, h *httpInput, accept, format string)) {
	t.Helper()
	for accept, format := range map[string]string{typeNDJSON: "%v\n", typeEvents: "data: %v\n\n"} {
		for _, protocol := range []string{"HTTP1", "HTTP2"} {
			t.Run(protocol+" "+accept, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(t, newHTTPInput(t, 0, protocol == "HTTP2"), accept, format) })
			})
		}
	}
}

func TestHTTPItemsShareWritesAndPrecedeTheError(t *testing.T) {
	const items = 1000
	onHTTPStreams(t, func(t *testing.T, h *httpInput, accept, format string) {
		open, flushes := h.gateFlushes()
		h.register("failing", func() iter.Seq2[int, error] {
			return func(yield func(int, error) bool) {
				numbered(items)(yield)
				yield(0, mpreg.Errorf(2001, "out of numbers"))
			}
		})
		read := testkit.Later(func() (string, error) { return h.readStream("failing", accept) })
		synctest.Wait()
		close(open)
		var want strings.Builder
		for i := range items {
			fmt.Fprintf(&want, format, i)
		}
		got := <-read
		rest, ok := strings.CutPrefix(got.Value, want.String())
		if !ok || !strings.Contains(rest, "out of numbers") || got.Err == nil {
			t.Errorf("got %.200q, %v; want all items, the error and an aborted response", got.Value, got.Err)
		}
		if n := flushes.Load(); n > 3 { // the first items, the others, and the error
			t.Errorf("%d items took %d flushes", items, n)
		}
	})
}

func TestHTTPLoneItemLeavesAtOnce(t *testing.T) {
	onHTTPStreams(t, func(t *testing.T, h *httpInput, accept, _ string) {
		open, flushes := h.gateFlushes()
		close(open)
		items := make(chan int)
		h.register("slow", func() iter.Seq2[int, error] {
			return func(yield func(int, error) bool) {
				for item := range items {
					yield(item, nil)
				}
			}
		})
		read := testkit.Later(func() (string, error) { return h.readStream("slow", accept) })
		for i := range 3 {
			items <- i
			synctest.Wait() // no time passes
			if n := flushes.Load(); n != int64(i+1) {
				t.Errorf("%d flushes after item %d", n, i)
			}
		}
		close(items)
		testkit.Must(t, (<-read).Err)
	})
}

func TestHTTPPausedReaderStopsTheFunction(t *testing.T) {
	const bound, total = 64 << 10, 256 << 10
	for _, size := range []int{100, 2 * bound} {
		onHTTPStreams(t, func(t *testing.T, h *httpInput, accept, format string) {
			open, _ := h.gateFlushes()
			item := strings.Repeat("x", size)
			line := fmt.Sprintf(format, `"`+item+`"`)
			var accepted atomic.Int64
			h.register("fast", func() iter.Seq2[string, error] {
				return func(yield func(string, error) bool) {
					for accepted.Load() < total && yield(item, nil) {
						accepted.Add(int64(len(line)))
					}
				}
			})
			read := testkit.Later(func() (string, error) { return h.readStream("fast", accept) })
			synctest.Wait()
			if held := accepted.Load(); held > int64(max(bound, len(line))) {
				t.Errorf("the function is %d bytes ahead", held)
			}
			close(open)
			got := <-read
			if got.Err != nil || !strings.HasPrefix(got.Value, strings.Repeat(line, total/len(line))) {
				t.Errorf("got %d bytes, %v", len(got.Value), got.Err)
			}
		})
	}
}

func TestHTTPItemsAreCompacted(t *testing.T) {
	onHTTPStreams(t, func(t *testing.T, h *httpInput, accept, format string) {
		h.register("raw", func() iter.Seq2[mpreg.Value, error] {
			return func(yield func(mpreg.Value, error) bool) {
				for _, text := range []string{`"a \" b"`, "[1,\n2]", ` {"a b": 1}`, `[1,`, `2`} {
					yield(codec.Raw(codec.JSON{}, []byte(text)), nil)
				}
			}
		})
		got, err := h.readStream("raw", accept)
		rest, ok := strings.CutPrefix(got, fmt.Sprintf(format+format+format, `"a \" b"`, `[1,2]`, `{"a b":1}`))
		if !ok || !strings.Contains(rest, "cannot encode stream item as JSON") || err == nil {
			t.Errorf("got %q, %v; want the text %q", got, err, "cannot encode stream item as JSON")
		}
	})
}

// The lines that arrive together are passed on together, but none waits for a line that is still arriving.
func TestHTTPInputLinesPrecedeWhatFollows(t *testing.T) {
	const lines = 150
	onHTTPInputPaths(t, func(t *testing.T, h *httpInput) {
		h.register("relay", func(in iter.Seq2[int, error]) iter.Seq2[int, error] { return in })
		body, w := io.Pipe()
		defer w.Close()
		go func() { _, _ = io.WriteString(w, strings.Repeat("7\n", lines)+"\n \n8") }()
		response, err := h.open("POST relay", typeNDJSON, body, "Accept", typeNDJSON)
		testkit.Must(t, err)
		defer response.Body.Close()
		replies := bufio.NewReader(response.Body)
		for i := range lines {
			if line, err := replies.ReadString('\n'); line != "7\n" {
				t.Fatalf("line %d: got %q, %v", i, line, err)
			}
		}
		_, _ = io.WriteString(w, "x\n")
		if rest, _ := readText(replies); !strings.Contains(rest, "line 153 of the request body") {
			t.Errorf("got %q, want the error of line 153", rest)
		}
	})
}

// BenchmarkItemsWithoutLink measures one small item over HTTP on loopback, and within the process.
func BenchmarkItemsWithoutLink(b *testing.B) {
	s := nodetest.Serve(b, mpreg.Config{})
	s.MustRegister("sum", sumInput)
	s.MustRegister("rows", func(n int) iter.Seq2[string, error] {
		return func(yield func(string, error) bool) {
			for range n {
				yield("a row of about fifty bytes, with several spaces", nil)
			}
		}
	})
	post := func(b *testing.B, function, header, mediaType string, body io.Reader) {
		url := "http" + strings.TrimPrefix(s.URL(), "ws") + "/call/" + function
		request, err := http.NewRequestWithContext(b.Context(), http.MethodPost, url, body)
		testkit.Must(b, err)
		request.Header.Set(header, mediaType)
		request.Close = true
		b.ReportAllocs()
		b.ResetTimer()
		response, err := http.DefaultClient.Do(request)
		testkit.Must(b, err)
		defer response.Body.Close()
		if _, err := io.Copy(io.Discard, response.Body); err != nil || response.StatusCode != http.StatusOK {
			b.Fatalf("status %d, %v", response.StatusCode, err)
		}
	}
	for name, accept := range map[string]string{"NDJSON down": typeNDJSON, "events down": typeEvents} {
		b.Run(name, func(b *testing.B) { post(b, "rows", "Accept", accept, strings.NewReader(strconv.Itoa(b.N))) })
	}
	b.Run("NDJSON up", func(b *testing.B) {
		post(b, "sum", "Content-Type", typeNDJSON, bytes.NewReader(bytes.Repeat([]byte("1\n"), b.N)))
	})
	b.Run("in-process down", func(b *testing.B) {
		b.ReportAllocs()
		for _, err := range mpreg.Stream[string](b.Context(), s.Client(), "rows", b.N) {
			if err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("in-process up", func(b *testing.B) {
		b.ReportAllocs()
		_, err := s.Client().Call(b.Context(), "sum", numbered(b.N))
		testkit.Must(b, err)
	})
}
