package httpapi

import (
	"net/http"
	"strings"
)

// handleCORS checks the origin, adds the CORS headers and responds to a preflight request. methods lists
// those of the route. If it returns false, it has responded.
func (c *httpCall) handleCORS(methods string) bool {
	h := c.w.Header()
	if origin := c.r.Header.Get("Origin"); origin != "" {
		if e := c.handler.sessions.CheckOrigin(c.r); e != nil {
			c.fail(e)
			return false
		}
		h.Set("Access-Control-Allow-Origin", origin)
		h.Set("Access-Control-Expose-Headers", "Retry-After, "+headerLeftOut+", WWW-Authenticate, Accept-Encoding")
		h.Add("Vary", "Origin")
	}
	if c.r.Method != http.MethodOptions {
		return true
	}
	h.Set("Allow", methods+", OPTIONS")
	h.Set("Access-Control-Allow-Methods", methods)
	h.Set("Access-Control-Allow-Headers", allowedHeaders(c.r.Header.Values("Access-Control-Request-Headers")))
	h.Set("Access-Control-Max-Age", "600")
	h.Add("Vary", "Access-Control-Request-Headers")
	c.w.WriteHeader(http.StatusNoContent)
	return false
}

// allowedHeaders returns the headers that a script may send. CORS cannot allow a prefix, so the requested
// names with headerPrefix are listed one by one.
func allowedHeaders(requested []string) string {
	allowed := []string{"Authorization, Content-Type, Content-Encoding, Traceparent, Tracestate"}
	for name := range strings.SplitSeq(strings.Join(requested, ","), ",") {
		if name = strings.TrimSpace(name); strings.HasPrefix(http.CanonicalHeaderKey(name), headerPrefix) {
			allowed = append(allowed, name)
		}
	}
	return strings.Join(allowed, ", ")
}
