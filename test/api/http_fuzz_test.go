package mpreg_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// FuzzHTTP: whatever a stranger sends by HTTP, the answer blames no function of the
// node, and can be read.
func FuzzHTTP(f *testing.F) {
	s := nodetest.NewServer(f, mpreg.Config{})
	testkit.Must(f, s.Register("add", func(a, b int) int { return a + b }))
	testkit.Must(f, s.Register("keys", func(k mpreg.Kwargs) int { return len(k) }))
	nodetest.Run(f, s)
	for _, seed := range [][6]string{
		{"POST", "/call/add", "", "", "", "[1,2]"},
		{"POST", "/call/keys", "timeout=2s&at=", "application/json", "text/event-stream", `{"a":[{}]}`},
		{"POST", "/call/add", "wait=false&node=x", "application/cbor", "application/cbor", "\x82\x01\x02"},
		{"POST", "/run", "", "", "", `{"cmds":[{"name":"a","fun":"add","args":[1,2]},{"name":"b","fun":"echo","args":["a.0"]}]}`},
		{"GET", "/openapi.json", "", "", "", ""},
		{"OPTIONS", "/call/%zz", "", "application/octet-stream", "application/octet-stream", "\xff"},
	} {
		f.Add(seed[0], seed[1], seed[2], seed[3], seed[4], seed[5])
	}
	f.Fuzz(func(t *testing.T, method, path, query, contentType, accept, body string) {
		if !strings.HasPrefix(path, "/") || strings.ContainsAny(method, " \t\r\n/") || strings.Contains(query, "wait") && !strings.Contains(query, "wait=false") {
			return // no server gets the first two, and the last may wait for ever
		}
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://127.0.0.1/", strings.NewReader(body))
		r.Method, r.URL = method, &url.URL{Path: path, RawQuery: query}
		r.Header.Set("Content-Type", contentType)
		r.Header.Set("Accept", accept)
		r.Header.Set("Traceparent", body)
		w := httptest.NewRecorder()
		s.HTTP().ServeHTTP(w, r)
		answer := w.Result()
		if answer.StatusCode == http.StatusInternalServerError {
			t.Errorf("%s %s: %s", method, path, w.Body)
		}
		if kind := answer.Header.Get("Content-Type"); kind == "application/json" && !json.Valid(w.Body.Bytes()) {
			t.Errorf("%s %s: no JSON: %q", method, path, w.Body)
		}
	})
}
