package config

import (
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/idna"

	"github.com/mpreg/mpreg/internal/logging"
)

// origin is a web origin in canonical form. Browsers omit default ports and send international
// names as Punycode, so origins cannot be compared as text.
type origin struct{ scheme, host, port string }

// parseOrigin parses a configured origin. The host *.example.com matches all subdomains of
// example.com.
func parseOrigin(text string) (origin, bool) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || !strings.EqualFold(text, u.Scheme+"://"+u.Host) {
		return origin{}, false
	}
	return originOf(u), true
}

// parseOriginHeader parses an Origin header, and also returns it without the path that some
// non-browser clients send.
func parseOriginHeader(text string) (o origin, plain string, ok bool) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return origin{}, "", false
	}
	return originOf(u), u.Scheme + "://" + u.Host, true
}

// isIPOrLocalhost reports whether host is immune to DNS rebinding. The owner of any other name can
// point it at this node.
func isIPOrLocalhost(host string) bool {
	if host == "localhost" {
		return true
	}
	_, err := netip.ParseAddr(host)
	return err == nil
}

// originOf returns the origin of u, treating ws as http and wss as https.
func originOf(u *url.URL) origin {
	o := origin{strings.ToLower(u.Scheme), canonicalHost(u.Hostname()), u.Port()}
	if n, err := strconv.ParseUint(o.port, 10, 16); err == nil { // 080 is 80
		o.port = strconv.FormatUint(n, 10)
	}
	switch o.scheme {
	case "ws":
		o.scheme = "http"
	case "wss":
		o.scheme = "https"
	}
	if o.port == "" {
		o.port = map[string]string{"http": "80", "https": "443"}[o.scheme]
	}
	return o
}

func canonicalHost(name string) string {
	if ip, err := netip.ParseAddr(name); err == nil {
		return ip.String()
	}
	name, wildcard := strings.CutPrefix(strings.ToLower(name), wildcardPrefix)
	if ascii, err := idna.Lookup.ToASCII(name); err == nil {
		name = ascii
	}
	if wildcard {
		return wildcardPrefix + name
	}
	return name
}

const wildcardPrefix = "*."

// allows reports whether the configured origin o matches page.
func (o origin) allows(page origin) bool {
	if o.scheme != page.scheme || o.port != page.port {
		return false
	}
	if domain, ok := strings.CutPrefix(o.host, "*"); ok { // "*" alone matches every host
		return strings.HasSuffix(page.host, domain)
	}
	return o.host == page.host
}

// suggestOrigin suggests a fix for an invalid origin.
func suggestOrigin(text string) string {
	if text == "null" {
		return "file and sandboxed pages send this origin; only * allows them"
	}
	switch strings.ToLower(text) {
	case "all", "any", "true", "yes", "self", "'self'":
		return "use * to allow every origin; the node's own origin is always allowed"
	}
	if isNone(text) {
		return "use an empty value for none"
	}
	withScheme := text
	if !strings.Contains(text, "://") {
		withScheme = "https://" + text
	}
	u, err := url.Parse(withScheme)
	if err != nil || u.Host == "" {
		return "expected an origin such as https://app.example.com"
	}
	if withScheme != text && isIPOrLocalhost(u.Hostname()) {
		u.Scheme = "http"
	}
	return "use " + u.Scheme + "://" + u.Host
}

// AllowsOrigin reports whether a request with these Origin and Host headers may use the node at
// ownURLs. Programs other than browsers send no origin.
func (c *Config) AllowsOrigin(header, host string, ownURLs []string) bool {
	if header == "" || slices.Contains(c.AllowedOrigins, "*") {
		return true
	}
	page, _, ok := parseOriginHeader(header)
	return ok && (isOwnOrigin(page, host, ownURLs) || slices.ContainsFunc(c.AllowedOrigins, func(allowed string) bool {
		o, ok := parseOrigin(allowed)
		return ok && o.allows(page)
	}))
}

// isOwnOrigin reports whether page was served by this node's own server.
//
// A matching Host header does not prove that by itself, because an attacker can point a name of their own at
// the node's address (DNS rebinding). It does for an IP address or localhost, which involve no DNS, and for
// HTTPS, where the browser has checked the server's certificate for the name. An advertised URL matches even
// if a proxy rewrote the Host header.
func isOwnOrigin(page origin, hostHeader string, ownURLs []string) bool {
	host := originOf(&url.URL{Scheme: page.scheme, Host: hostHeader})
	safeFromRebinding := isIPOrLocalhost(page.host) || page.scheme == "https"
	if page == host && safeFromRebinding {
		return true
	}
	return slices.ContainsFunc(ownURLs, func(text string) bool {
		u, err := url.Parse(text)
		if err != nil || u.Host == "" {
			return false
		}
		own := originOf(u)
		return own.host == page.host && (page == host || page.port == own.port)
	})
}

// AllowsHost reports whether a Host header is known to belong to this node. It guards against DNS
// rebinding where browsers send no Origin header: in same-origin reads and for images.
func (c *Config) AllowsHost(hostHeader string, ownURLs []string) bool {
	host := originOf(&url.URL{Host: hostHeader}).host
	if isIPOrLocalhost(host) || slices.Contains(c.AllowedOrigins, "*") {
		return true
	}
	known := func(text string) bool {
		u, err := url.Parse(text)
		return err == nil && origin{host: originOf(u).host}.allows(origin{host: host})
	}
	return slices.ContainsFunc(ownURLs, known) ||
		slices.ContainsFunc(c.AllowedOrigins, known)
}

// IsLiteralHost reports whether a Host header is an IP address or localhost, which [Config.AllowsHost] allows on
// every node.
func IsLiteralHost(hostHeader string) bool {
	return isIPOrLocalhost((&url.URL{Host: hostHeader}).Hostname())
}

// OriginHint names the setting that would allow a rejected origin.
func OriginHint(text string) string {
	setting := EnvVar("AllowedOrigins") + " (Config.AllowedOrigins)"
	_, plain, ok := parseOriginHeader(text)
	if !ok {
		return "origin not allowed: the page has no origin (a local file, for example); serve it over HTTP and add its origin to " + setting
	}
	return "origin not allowed: add " + logging.Truncate(plain) + " to " + setting + " to allow it"
}
