package httpapi

import (
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// addedRoutes holds the application's routes. They take precedence over calls, but a miss in an [http.ServeMux]
// takes its lock twice and allocates, so calls consult it only if a pattern comes close.
type addedRoutes struct {
	mux http.ServeMux

	mu       sync.Mutex               // serializes add
	prefixes atomic.Pointer[[]string] // every clean path that a pattern matches for POST or PUT starts with one
}

// addedRoute distinguishes the application's handlers from the redirects that [http.ServeMux] makes itself.
type addedRoute struct{ http.Handler }

// add is [http.ServeMux.Handle].
func (a *addedRoutes) add(pattern string, handler http.Handler) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.mux.Handle(pattern, addedRoute{handler})
	if prefix := prefixOf(pattern); !strings.HasPrefix(pattern, "GET ") && !a.hasPrefixOf(prefix) {
		a.prefixes.Store(new(slices.Concat(a.loadPrefixes(), []string{prefix})))
	}
}

// prefixOf returns the path of a pattern up to the end of its first segment, or up to a wildcard or an escape.
func prefixOf(pattern string) string {
	_, segment, _ := strings.Cut(pattern, "/")
	if end := strings.IndexAny(segment, "/{%"); end >= 0 {
		segment = segment[:end]
	}
	return "/" + segment
}

func (a *addedRoutes) loadPrefixes() []string {
	if prefixes := a.prefixes.Load(); prefixes != nil {
		return *prefixes
	}
	return nil
}

func (a *addedRoutes) hasPrefixOf(path string) bool {
	return slices.ContainsFunc(a.loadPrefixes(), func(prefix string) bool { return strings.HasPrefix(path, prefix) })
}

// find is [http.ServeMux.Handler], but may return nil if no pattern matches.
func (a *addedRoutes) find(r *http.Request) (_ http.Handler, pattern string) {
	mayBeCall := r.Method == http.MethodPost || r.Method == http.MethodPut
	if mayBeCall && !a.hasPrefixOf(r.URL.Path) && path.Clean(r.URL.Path) == r.URL.Path {
		return nil, ""
	}
	return a.mux.Handler(r)
}

// hiding returns the pattern of a route that takes the GET requests for path without naming it, such as "/", or else "".
// A route that names the path replaces the node's own on purpose.
func (a *addedRoutes) hiding(path string) string {
	_, pattern := a.mux.Handler(&http.Request{Method: http.MethodGet, URL: &url.URL{Path: path}})
	if strings.HasSuffix(pattern, path) {
		return ""
	}
	return pattern
}
