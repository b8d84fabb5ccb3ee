package config

import (
	"net/url"
	"strings"
	"testing"
	"unicode/utf8"
)

// FuzzOrigin checks that the Origin and Host headers pass only if they name an allowed host.
func FuzzOrigin(f *testing.F) {
	for _, seed := range []string{
		"https://app.example.com", "WSS://APP.example.com:0443/page", "https://a.b.example.org", "https://example.org",
		"https://app.example.com@other.test", "https://app.example.com.other.test", "http://[::1]:80", "null",
	} {
		f.Add(seed)
	}
	c := Config{AllowedOrigins: []string{"https://app.example.com", "https://*.example.org"}}
	isAllowed := func(host string) bool {
		host = canonicalHost(host)
		return host == "app.example.com" || strings.HasSuffix(host, ".example.org")
	}
	f.Fuzz(func(t *testing.T, header string) {
		host := (&url.URL{Host: header}).Hostname()
		if got := c.AllowsHost(header, nil); got != (isAllowed(host) || isIPOrLocalhost(canonicalHost(host))) {
			t.Errorf("as a host, allowed: %v", got)
		}
		if header == "" || !c.AllowsOrigin(header, "node.test", nil) {
			return
		}
		u, err := url.Parse(header)
		if err != nil {
			t.Fatal(err)
		}
		secure := u.Scheme == "https" || u.Scheme == "wss"
		defaultPort := u.Port() == "" || strings.TrimLeft(u.Port(), "0") == "443"
		if !secure || !defaultPort || !isAllowed(u.Hostname()) {
			t.Error("allowed as an origin")
		}
	})
}

// FuzzNodeURL checks that normalizing keeps a URL valid, and that a rejection suggests only a valid URL and
// quotes no password.
func FuzzNodeURL(f *testing.F) {
	for _, seed := range []string{" WS://a:1/b?c ", "ws://a/\xff", "https:/a", "6747", "[fe80::1%eth0]", "ws://u:p@a", "ws://a:65536", "none"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		normal := NormalizeURL(text)
		if utf8.ValidString(text) && IsNodeURL(strings.TrimSpace(text)) && (!IsNodeURL(normal) || NormalizeURL(normal) != normal) {
			t.Errorf("normalized to %q, and then to %q", normal, NormalizeURL(normal))
		}
		if fixed, ok := strings.CutPrefix(suggestURL(text), "use "); ok && !IsNodeURL(fixed) {
			t.Errorf("suggested %q", fixed)
		}
		const password = "Zq7DoNotPrintMe"
		for _, scheme := range []string{"ws://", "https://", ""} {
			if e := CheckURLs([]string{scheme + "user:" + password + "@" + text}); e == nil || strings.Contains(e.Error(), password) {
				t.Errorf("with a password: %v", e)
			}
		}
	})
}
