package mpreg_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

func TestCurlHintIsQuoted(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{})
	for _, row := range []struct{ host, path, want string }{
		{"localhost:1", "/call/add", `localhost:1/call/add -d '[1, 2]'`},
		{"localhost", "/call/a;b&c", `'localhost/call/a;b&c' -d '[1, 2]'`},
		{"localhost", "/call/$(b)", `'localhost/call/$(b)' -d '[1, 2]'`},
		{"localhost", "/call/a';b;'", `'localhost/call/a'\'';b;'\''' -d '[1, 2]'`},
		{"a;b", "/run", `'a;b/run' -d '{"cmds": [{"name": "a", "fun": "echo", "args": [1]}]}'`},
		{"h", "/call/" + strings.Repeat(";", 300), `'h/call/` + strings.Repeat(";", 249) + `' -d '[1, 2]'`},
	} {
		r, w := httptest.NewRequestWithContext(t.Context(), http.MethodGet, row.path, nil), httptest.NewRecorder()
		r.Host, r.RemoteAddr = row.host, "127.0.0.1:1"
		s.HTTP().ServeHTTP(w, r)
		if _, got, _ := strings.Cut(w.Body.String(), "curl "); w.Code != http.StatusMethodNotAllowed || got != row.want+"\n" {
			t.Errorf("%s%s: got status %d and %q, want curl %s", row.host, row.path, w.Code, w.Body, row.want)
		}
	}
}
