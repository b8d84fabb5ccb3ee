package httpapi

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// newUpload returns a call whose body arrives in reads of at most step+1 bytes, on a node that accepts messages
// of limit bytes. At the end of the test, nothing may be charged to the caller any more.
func newUpload(t *testing.T, body []byte, step uint16, limit int, gzipped bool) *httpCall {
	h := newTestHandler()
	h.node.Config.MaxMessageBytes = int64(limit)
	h.node.Config.MaxInFlightBytes = 1 << 30
	h.node.Config.HandshakeTimeout = 1 << 50
	source := bytes.NewReader(body)
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/call/f", readerFunc(func(p []byte) (int, error) {
		return source.Read(p[:min(len(p), int(step)+1)])
	}))
	if gzipped {
		r.Header.Set("Content-Encoding", "gzip")
	}
	c := &httpCall{handler: h, w: httptest.NewRecorder(), r: r, origin: job.ClientOrigin("", nil, h.admission.NewQuota())}
	t.Cleanup(func() {
		if spare := h.node.Config.MaxInFlightBytes / 4; !h.admission.TryAddOptional(c.origin.Quota, spare) {
			t.Error("memory is still charged")
		}
	})
	return c
}

// readItems returns the items of the body as an input stream, and the error that ends it.
func readItems(c *httpCall, lines bool) (items []codec.Value, err error) {
	gzipped, _ := isGzip(c.r.Header)
	source := c.newBodySource(lines, gzipped)
	defer source.close()
	for {
		item, err := source.Next(c.r.Context())
		if err != nil {
			return items, err
		}
		items = append(items, item)
	}
}

func gzipOf(data []byte) []byte {
	var out bytes.Buffer
	w, _ := gzip.NewWriterLevel(&out, gzip.BestSpeed)
	w.Write(data)
	w.Close()
	return out.Bytes()
}

// gunzip is the reference. It fails unless data is complete gzip data and nothing else.
func gunzip(data []byte) ([]byte, error) {
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

// FuzzGzipBody checks that a compressed body, whole or as an input stream, has the content that compress/gzip
// finds, however it is divided into reads, and that a whole one stops at the limit.
func FuzzGzipBody(f *testing.F) {
	const limit = 4 << 10
	member := gzipOf([]byte("[1, 2]"))
	for _, seed := range [][]byte{
		nil, member, member[:len(member)-1], slices.Concat(member, gzipOf(nil), member), slices.Concat(member, []byte{0}),
		gzipOf(make([]byte, limit)), gzipOf(make([]byte, limit+1)), []byte("not compressed"),
	} {
		f.Add(seed, uint16(0))
		f.Add(seed, uint16(1000))
	}
	f.Fuzz(func(t *testing.T, body []byte, step uint16) {
		if len(body) > limit {
			t.Skip("the limit applies before decompression")
		}
		want, invalid := gunzip(body)
		got, e := newUpload(t, body, step, limit, true).readBody(nil)
		switch {
		case len(want) > limit:
			if e == nil || e.Details[rpcerr.DetailLimit] != "message_bytes" {
				t.Errorf("%d bytes of content: got %v", len(want), e)
			}
		case invalid != nil:
			if e == nil || e.Code != rpcerr.InvalidRequest || e.Executed != rpcerr.ExecutedNo {
				t.Errorf("got %v, want a rejection for %v", e, invalid)
			}
		case e != nil || !bytes.Equal(got, want):
			t.Errorf("got %q, %v, want %q", got, e, want)
		}

		items, err := readItems(newUpload(t, body, step, limit, true), false)
		var streamed []byte
		for _, item := range items {
			var chunk []byte
			if err := item.Decode(&chunk); err != nil || len(chunk) > limit {
				t.Fatalf("an item of %d bytes: %v", len(chunk), err)
			}
			streamed = append(streamed, chunk...)
		}
		wantErr := io.EOF
		if invalid != nil {
			wantErr = rpcerr.InvalidRequest
		}
		if !errors.Is(err, wantErr) || !bytes.Equal(streamed, want) {
			t.Errorf("streamed %q, %v, want %q, %v", streamed, err, want, wantErr)
		}
	})
}

// splitLines is the reference for NDJSON. It returns the values before the first bad line, and the number and
// error code of that line, or zeros.
func splitLines(body string, limit int) (values []string, number int, code rpcerr.Code) {
	for i, line := range strings.Split(body, "\n") {
		if len(strings.TrimSuffix(line, "\r")) > limit {
			return values, i + 1, rpcerr.ResourceExhausted
		}
		line = strings.Trim(strings.TrimPrefix(line, "\ufeff"), " \t\r")
		if line == "" {
			continue
		}
		if (codec.JSON{}).Decode([]byte(line), new(codec.Value)) != nil {
			return values, i + 1, rpcerr.InvalidArgument
		}
		values = append(values, line)
	}
	return values, 0, 0
}

// FuzzNDJSONBody checks that the items of a body are its lines up to the first bad one, whose number the error
// states. Each ~ stands for enough spaces that one nearly fills the read buffer, and two nearly reach the limit.
func FuzzNDJSONBody(f *testing.F) {
	const limit = 2 * lineBufferBytes
	for _, seed := range []string{
		"", "1\n\n[2]\r\n\"3\"", "\ufeff{}\n{\n", "1 2\n", strings.Repeat("1\n", 2*maxBatchLines+1),
		"[~1234]\n2", "1\n~~12345678\r\n2", "1\n~~123456789\n2", "~~~~", "~123\n~1234",
	} {
		f.Add(seed, uint16(6), false)
		f.Add(seed, uint16(60000), true)
	}
	f.Fuzz(func(t *testing.T, text string, step uint16, gzipped bool) {
		text = strings.Replace(text, "~", strings.Repeat(" ", lineBufferBytes-4), 8)
		want, number, code := splitLines(text, limit)
		body := []byte(text)
		if gzipped {
			body = gzipOf(body)
		}
		items, err := readItems(newUpload(t, body, step, limit, gzipped), true)
		if !slices.EqualFunc(items, want, func(item codec.Value, line string) bool { return string(item.Bytes()) == line }) {
			t.Errorf("got %d items, want %.100q", len(items), want)
		}
		if number == 0 {
			if !errors.Is(err, io.EOF) {
				t.Errorf("a valid body ends with %v", err)
			}
		} else if !errors.Is(err, code) || !strings.Contains(err.Error(), fmt.Sprintf("line %d of", number)) {
			t.Errorf("got %v, want %v for line %d", err, code, number)
		}
	})
}
