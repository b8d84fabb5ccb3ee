package httpapi

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/mpreg/mpreg/internal/nodestate"
)

// TestMountPath follows requests for the public URL https://host/api/rpc, however much of it was stripped.
func TestMountPath(t *testing.T) {
	const mount = "/api/rpc"
	h := newTestHandler()
	h.node.Options.MountURL = "wss://host" + mount
	h.node.Enter(nodestate.Configured)
	for _, pattern := range []string{"GET /{$}", "GET /files/", "GET /x/y/"} {
		h.HandlePublic(pattern, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.URL.String()) }))
	}
	for _, stripped := range []string{"", "/api", "/api/", "/api/rpc"} {
		for path, want := range map[string]string{
			"":                  "/",
			"?q=1":              "/?q=1",
			"/":                 "/",
			"/files":            "/files/",
			"/files/a%2Fb":      "/files/a%2Fb",
			"/files/rpc/":       "/files/rpc/",
			"/x/y?q=1":          "/x/y/?q=1",
			"/files//a":         "/files/a",
			"//files/":          "/files/",
			"/x/../files/./a/":  "/files/a/",
			"/x/z/../../files":  "/files/",
			"/files/a//b/../c/": "/files/a/c/",
		} {
			location, _ := url.Parse("https://host" + mount + path)
			var w *httptest.ResponseRecorder
			for range 3 {
				w = httptest.NewRecorder()
				r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, location.RequestURI(), nil)
				http.StripPrefix(stripped, h.HTTP()).ServeHTTP(w, r)
				if w.Code != http.StatusTemporaryRedirect {
					break
				}
				location, _ = location.Parse(w.Header().Get("Location"))
			}
			if location.RequestURI() != mount+want || w.Body.String() != want {
				t.Errorf("without %q, %q ends at %s with status %d and body %q", stripped, path, location, w.Code, w.Body)
			}
		}
	}
}

// TestRouteWithMountPath checks that a route that includes the mount path still matches.
func TestRouteWithMountPath(t *testing.T) {
	h := newTestHandler()
	h.node.Options.MountURL = "ws://host/rpc"
	h.node.Enter(nodestate.Configured)
	h.HandlePublic("GET /rpc/healthz", http.NotFoundHandler())
	for path, want := range map[string]int{
		"/rpc/healthz": http.StatusNotFound,
		"/rpc/readyz":  http.StatusServiceUnavailable,
		"/rpcs/readyz": http.StatusUpgradeRequired,
		"/rpc":         http.StatusUpgradeRequired,
	} {
		w := httptest.NewRecorder()
		if h.HTTP().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil)); w.Code != want {
			t.Errorf("%s: status %d, want %d", path, w.Code, want)
		}
	}
}
