package httpapi

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestAddedRoutesAgreeWithServeMux(t *testing.T) {
	patterns := []string{
		"/", "/{$}", "GET /", "GET\t/call/f", "POST /", "/call", "/call/", "POST /call/{name}", "PUT /call/f", "/%63all/f",
		"/c%61ll/", "/call%2Ff", "/{first}/f", "/{rest...}", "example.com/call/", "POST example.com/run", "/metrics", "/ca",
	}
	paths := []string{
		"/", "/call", "/call/", "/call/f", "/%63all/f", "/call%2Ff", "/run", "/metrics", "/call/../metrics", "//call/f",
		"/call/%2E%2E/metrics", "/x/../call/f",
	}
	for _, pattern := range patterns {
		var routes addedRoutes
		routes.add(pattern, http.NotFoundHandler())
		for _, path := range paths {
			for _, method := range []string{http.MethodGet, http.MethodPost, http.MethodPut} {
				r := httptest.NewRequestWithContext(t.Context(), method, path, nil)
				_, want := routes.mux.Handler(r)
				if _, got := routes.find(r); got != want {
					t.Errorf("%s %s with the route %q: found %q, want %q", method, path, pattern, got, want)
				}
			}
		}
	}
}

func TestCallsSkipUnrelatedRoutes(t *testing.T) {
	var routes addedRoutes
	for _, pattern := range []string{"GET /{$}", "/debug/pprof/", "PUT /log/level"} {
		routes.add(pattern, http.NotFoundHandler())
	}
	if handler, _ := routes.find(httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/call/f", nil)); handler != nil {
		t.Error("the call consulted the ServeMux")
	}
}
