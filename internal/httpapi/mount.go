package httpapi

import (
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
)

// An application may pass requests on with the path of the mount URL intact, as chi's Mount does, or with
// all or part of it removed, by itself or by a proxy. Routes and authorizers see only what follows that
// path. Redirects are relative, because the node cannot know what the caller's URL starts with.

// belowMount returns r without what is left of the mount path, or nil if nothing is left of it.
func (h *Handler) belowMount(r *http.Request) *http.Request {
	if !h.node.Configured() {
		return nil
	}
	mount, err := url.Parse(h.node.Options.MountURL)
	if err != nil {
		return nil
	}
	segments := strings.Split(strings.TrimPrefix(r.URL.EscapedPath(), "/"), "/")
	prefix := strings.FieldsFunc(mount.Path, func(c rune) bool { return c == '/' })
	equal := func(escaped, plain string) bool { return unescape(escaped) == plain }
	for ; len(prefix) > 0; prefix = prefix[1:] {
		if n := len(prefix); n <= len(segments) && slices.EqualFunc(segments[:n], prefix, equal) {
			return withPath(r, strings.Join(slices.Insert(segments[n:], 0, ""), "/"))
		}
	}
	return nil
}

// withPath returns a shallow copy of r with another path, which is escaped.
func withPath(r *http.Request, escaped string) *http.Request {
	u := *r.URL
	u.Path, u.RawPath = unescape(escaped), escaped
	r = r.WithContext(r.Context())
	r.URL = &u
	return r
}

// unescape decodes whole segments of a [url.URL.EscapedPath], which are always valid.
func unescape(escaped string) string {
	text, _ := url.PathUnescape(escaped)
	return text
}

// redirectToDirectory redirects a request for the mount point itself, such as /rpc, to /rpc/, where relative
// links stay below it. It reports false if the caller's URL already ends with a slash.
func redirectToDirectory(w http.ResponseWriter, r *http.Request) bool {
	requested, err := url.ParseRequestURI(r.RequestURI)
	if err != nil {
		return false
	}
	_, last := path.Split(requested.EscapedPath())
	if last != "" {
		redirect(w, r, "./"+last+"/")
	}
	return last != ""
}

// redirectToCanonical replaces the redirects of [http.ServeMux], which would leave the mount point: to the
// clean form of a path, or else to the path with a trailing slash.
func redirectToCanonical(w http.ResponseWriter, r *http.Request) {
	escaped := r.URL.EscapedPath()
	target := path.Clean(escaped)
	if target != "/" && (target == escaped || strings.HasSuffix(escaped, "/")) {
		target += "/"
	}
	directory := r.URL.ResolveReference(&url.URL{Path: "."}).EscapedPath()
	redirect(w, r, "."+strings.Repeat("/..", strings.Count(directory, "/")-1)+target)
}

// redirect is like [http.Redirect], but leaves location relative.
func redirect(w http.ResponseWriter, r *http.Request, location string) {
	if r.URL.RawQuery != "" {
		location += "?" + r.URL.RawQuery
	}
	w.Header().Set("Location", location)
	w.WriteHeader(http.StatusTemporaryRedirect)
}
