package endpoint

import (
	"net/netip"
	"net/url"
	"strconv"
	"strings"

	"golang.org/x/net/idna"
)

// Origin is a web origin, in the form in which two of them can be compared: browsers
// leave the default port out and send international names in ASCII.
type Origin struct{ Scheme, Host, Port string }

// ParseOrigin reads a web origin, and returns false if the text is none. A host of
// *.example.com stands for all names below example.com.
func ParseOrigin(text string) (Origin, bool) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" || !strings.EqualFold(text, u.Scheme+"://"+u.Host) {
		return Origin{}, false
	}
	return OriginOf(u), true
}

// PageOrigin reads what a page sends as its origin. Some programs that are no browser
// send a URL with a path.
func PageOrigin(text string) (o Origin, plain string, ok bool) {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return Origin{}, "", false
	}
	return OriginOf(u), u.Scheme + "://" + u.Host, true
}

// IsFixed reports whether a host is an IP address or localhost. The owner of any other name
// can have it lead to this node.
func IsFixed(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil || host == "localhost"
}

// OriginOf returns the origin of the pages that a web server delivers at a URL. A
// websocket's URL stands for that of the same server.
func OriginOf(u *url.URL) Origin {
	o := Origin{strings.ToLower(u.Scheme), comparableHost(u.Hostname()), u.Port()}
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

// Allows reports whether an allowed origin lets in the pages of another one.
func (o Origin) Allows(page Origin) bool {
	if o.Scheme != page.Scheme || o.Port != page.Port {
		return false
	}
	if domain, ok := strings.CutPrefix(o.Host, "*"); ok { // "*" alone is every host
		return strings.HasSuffix(page.Host, domain)
	}
	return o.Host == page.Host
}

// SuggestOrigin says what to write instead of a text that is no origin.
func SuggestOrigin(text string) string {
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
	if with != text && IsFixed(u.Hostname()) {
		u.Scheme = "http"
	}
	return "write " + u.Scheme + "://" + u.Host
}

// LintOrigin says why no page has an allowed origin, or is empty. The origin was
// accepted: released versions started with it.
func LintOrigin(text string) string {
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
