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

// origin is a web origin, in the form in which two of them can be compared: browsers
// leave the default port out and send international names in ASCII.
type origin struct{ Scheme, Host, Port string }

// parseOrigin reads a web origin, and returns false if the text is none. A host of
// *.example.com stands for all names below example.com.
func parseOrigin(text string) (origin, bool) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || !strings.EqualFold(text, u.Scheme+"://"+u.Host) {
		return origin{}, false
	}
	return originOf(u), true
}

// pageOrigin reads what a page sends as its origin. Some programs that are no browser
// send a URL with a path.
func pageOrigin(text string) (o origin, plain string, ok bool) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return origin{}, "", false
	}
	return originOf(u), u.Scheme + "://" + u.Host, true
}

// isFixed reports whether a host is an IP address or localhost. The owner of any other name
// can have it lead to this node.
func isFixed(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil || host == "localhost"
}

// originOf returns the origin of the pages that a web server delivers at a URL. A
// websocket's URL stands for that of the same server.
func originOf(u *url.URL) origin {
	o := origin{strings.ToLower(u.Scheme), comparableHost(u.Hostname()), u.Port()}
	if n, err := strconv.ParseUint(o.Port, 10, 16); err == nil { // 080 is 80
		o.Port = strconv.FormatUint(n, 10)
	}
	switch o.Scheme {
	case "ws":
		o.Scheme = "http"
	case "wss":
		o.Scheme = "https"
	}
	if o.Port == "" {
		o.Port = map[string]string{"http": "80", "https": "443"}[o.Scheme]
	}
	return o
}

func comparableHost(name string) string {
	if ip, err := netip.ParseAddr(name); err == nil {
		return ip.String()
	}
	name, below := strings.CutPrefix(strings.ToLower(name), anyBelow)
	if ascii, err := idna.Lookup.ToASCII(name); err == nil {
		name = ascii
	}
	if below {
		return anyBelow + name
	}
	return name
}

const anyBelow = "*."

// allows reports whether an allowed origin lets in the pages of another one.
func (o origin) allows(page origin) bool {
	if o.Scheme != page.Scheme || o.Port != page.Port {
		return false
	}
	if domain, ok := strings.CutPrefix(o.Host, "*"); ok { // "*" alone is every host
		return strings.HasSuffix(page.Host, domain)
	}
	return o.Host == page.Host
}

// suggestOrigin says what to write instead of a text that is no origin.
func suggestOrigin(text string) string {
	if text == "null" {
		return "a page of a file or a sandbox has it, and only * lets such pages in"
	}
	switch strings.ToLower(text) {
	case "all", "any", "true", "yes", "self", "'self'":
		return "write * for all pages; those of the node's own origin may always connect"
	}
	if isNone(text) {
		return "leave it empty if there is none"
	}
	with := text
	if !strings.Contains(text, "://") {
		with = "https://" + text
	}
	u, err := url.Parse(with)
	if err != nil || u.Host == "" {
		return "it looks like https://app.example.com"
	}
	if with != text && isFixed(u.Hostname()) {
		u.Scheme = "http"
	}
	return "write " + u.Scheme + "://" + u.Host
}

// lintOrigin says why no page has an allowed origin, or is empty. The origin was
// accepted: released versions started with it.
func lintOrigin(text string) string {
	u, err := url.Parse(text)
	switch {
	case text == "*" || err != nil || u.Hostname() == "*":
		return ""
	case strings.HasPrefix(u.Scheme, "ws"):
		return "a page has the scheme http or https: write http" + u.Scheme[len("ws"):] + "://" + u.Host
	case strings.Contains(strings.TrimPrefix(u.Hostname(), anyBelow), "*"):
		return "a * stands only for all names below a domain: write " + u.Scheme + "://*.example.com"
	case strings.HasPrefix(u.Host, "."):
		return "for all names below a domain write " + u.Scheme + "://*" + u.Host
	case !isPort(u.Port()):
		return "its port is not from 1 to 65535"
	}
	return ""
}

// AllowsOrigin reports whether a request with these Origin and Host headers may use the node at
// ownURLs. Programs other than browsers send no origin.
func (c *Config) AllowsOrigin(header, host string, ownURLs []string) bool {
	if header == "" || slices.Contains(c.AllowedOrigins, "*") {
		return true
	}
	page, _, ok := pageOrigin(header)
	return ok && (ownOrigin(page, host, ownURLs) || slices.ContainsFunc(c.AllowedOrigins, func(allowed string) bool {
		o, ok := parseOrigin(allowed)
		return ok && o.allows(page)
	}))
}

// ownOrigin reports whether a page is surely one of this node's own server. That the
// page's origin is the host that was asked does not say so: the owner of a name can have
// it lead to 127.0.0.1, and a page of that name has the same origin (DNS rebinding). An
// address can't be made to lead elsewhere. A page of an advertised URL is the node's own
// even if a proxy has replaced the host that was asked.
func ownOrigin(page origin, asked string, ownURLs []string) bool {
	host := originOf(&url.URL{Scheme: page.Scheme, Host: asked})
	if page == host && isFixed(page.Host) {
		return true
	}
	return slices.ContainsFunc(ownURLs, func(text string) bool {
		u, err := url.Parse(text)
		if err != nil || u.Host == "" {
			return false
		}
		own := originOf(u)
		return own.Host == page.Host && (page == host || page.Port == own.Port)
	})
}

// AllowsHost reports whether the host that a request asks for surely leads to this node on
// purpose; see [Server.ownOrigin]. A page of a name that was made to lead here sends no
// origin when it reads from that name, and neither does an image.
func (c *Config) AllowsHost(asked string, ownURLs []string) bool {
	host := originOf(&url.URL{Host: asked}).Host
	if isFixed(host) || slices.Contains(c.AllowedOrigins, "*") {
		return true
	}
	known := func(text string) bool {
		u, err := url.Parse(text)
		return err == nil && origin{Host: originOf(u).Host}.allows(origin{Host: host})
	}
	return slices.ContainsFunc(ownURLs, known) ||
		slices.ContainsFunc(c.AllowedOrigins, known)
}

// OriginHint says which setting would let a page in.
func OriginHint(text string) string {
	setting := EnvVar("AllowedOrigins") + ", Config.AllowedOrigins"
	_, plain, ok := pageOrigin(text)
	if !ok {
		return "a web page without an origin, such as a file, was refused: only * in " + setting + " lets it in, and all others"
	}
	return "a web page was refused: " + logging.Truncate(plain) + " in " + setting + " lets it in"
}
