package config

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/netip"
	"net/url"
	"strings"
)

// LogWarnings logs the settings and environment variables that are accepted but probably mistaken.
func LogWarnings(log *slog.Logger, c *Config, o *ServerOptions) {
	warnings := append(envWarnings.take(), c.lint()...)
	if o.ListenTLS(log) != nil && o.MountURL == "" {
		for _, url := range c.AdvertisedURLs {
			if rest, ok := strings.CutPrefix(url, "ws://"); ok {
				warnings = append(warnings, fmt.Sprintf("%s is advertised, but the node listens with TLS: write wss://%s", url, rest))
			}
		}
	}
	for _, text := range warnings {
		if text != accessIgnoredWarning || o.AuthorizeEntry == nil {
			log.Warn(text)
		}
	}
}

// lint returns warnings about settings that have no effect or a surprising one. They are not
// errors, for backward compatibility.
func (c *Config) lint() []string {
	var list []string
	add := func(field, value, reason string) {
		if reason != "" {
			list = append(list, fmt.Sprintf("%s, Config.%s: %s is useless: %s", EnvVar(field), field, value, reason))
		}
	}
	for _, text := range c.Peers {
		add("Peers", text, lintURL(text))
	}
	for _, text := range c.AdvertisedURLs {
		reason := cmp.Or(lintURL(text), lintAdvertisedURL(text))
		if c.Unreachable {
			reason = "a node that is unreachable advertises no URL"
		}
		add("AdvertisedURLs", text, reason)
	}
	for _, text := range c.AllowedOrigins {
		add("AllowedOrigins", text, lintOrigin(text))
	}
	quoted := func(field, name string) {
		text, _, _ := strings.Cut(name, " #") // docker run --env-file keeps comments and quotes
		if meant := unquote(strings.TrimSpace(text)); meant != name {
			list = append(list, fmt.Sprintf("%s, Config.%s: all quotes, spaces and comments in %q are a part of it, and it differs from %q",
				EnvVar(field), field, name, meant))
		}
	}
	quoted("Name", c.Name)
	quoted("ClusterID", c.ClusterID)
	add("Name", c.Name, lintName(c.Name))
	add("ClusterID", c.ClusterID, lintName(c.ClusterID))
	for _, loc := range c.Resources {
		quoted("Resources", loc)
		add("Resources", loc, cmp.Or(lintName(loc), lintLoc(loc)))
	}
	return list
}

func lintName(text string) string {
	if isTemplate(text) {
		return "this is a template that was not filled in"
	}
	return ""
}

// lintLoc warns about a loc that looks like a list in the wrong syntax, or returns "".
func lintLoc(text string) string {
	if strings.ContainsAny(text, ";|") || strings.HasPrefix(text, "[") || strings.HasSuffix(text, "]") && !strings.Contains(text, "[") {
		return "it is one loc; separate several by commas, without brackets and quotes"
	}
	return ""
}

// lintURL explains why a configured URL cannot be reached, or returns "". This is only a warning,
// for backward compatibility.
func lintURL(text string) string {
	u, err := url.Parse(strings.TrimPrefix(text, "dns+"))
	if reason := lintHost(text); reason != "" {
		return reason
	}
	switch {
	case err != nil || strings.ContainsAny(u.Host, ";|"):
		return "it is no URL; separate several by commas"
	case u.Hostname() == "":
		return "it has no host"
	case u.Port() == "0" || !isPort(u.Port()):
		return "its port is not from 1 to 65535"
	}
	return ""
}

// lintHost explains why a URL's host is invalid, or returns "". It avoids url.Parse, whose host
// rules differ between Go versions.
func lintHost(text string) string {
	_, rest, _ := strings.Cut(text, "://")
	host, _, _ := strings.Cut(rest, "/")
	switch {
	case isTemplate(rest) || strings.ContainsAny(host, "$<>{}()"):
		return "its host was not filled in"
	case strings.Contains(host, "*"):
		return "a * is no host: write that of this node"
	case strings.HasPrefix(host, "[") || strings.Count(host, ":") < 2 || strings.ContainsAny(host, ";|,"):
		return ""
	}
	address, port := host[:strings.LastIndexByte(host, ':')], host[strings.LastIndexByte(host, ':')+1:]
	if _, err := netip.ParseAddr(address); err == nil {
		return "an IPv6 address is in brackets: write [" + address + "]:" + port
	}
	return "it has too many colons: it looks like ws://host:port"
}

// lintAdvertisedURL explains why other hosts cannot use a URL, or returns "".
func lintAdvertisedURL(text string) string {
	u, err := url.Parse(text)
	if err != nil {
		return ""
	}
	ip, err := netip.ParseAddr(u.Hostname())
	switch {
	case err != nil:
		return ""
	case ip.IsUnspecified():
		return "this is no address of one host: write that of this host"
	case ip.Zone() != "":
		return "its zone has a meaning on this host only"
	}
	return ""
}

// isTemplate reports whether text has an unexpanded placeholder.
func isTemplate(text string) bool {
	return strings.Contains(text, "$(") || strings.Contains(text, "${") || strings.Contains(text, "{{") || strings.Contains(text, "<no value>")
}

// lintOrigin explains why a configured origin can never match, or returns "". This is only a
// warning, for backward compatibility.
func lintOrigin(text string) string {
	u, err := url.Parse(text)
	switch {
	case text == "*" || err != nil || u.Hostname() == "*":
		return ""
	case strings.HasPrefix(u.Scheme, "ws"):
		return "a page has the scheme http or https: write http" + u.Scheme[len("ws"):] + "://" + u.Host
	case strings.Contains(strings.TrimPrefix(u.Hostname(), wildcardPrefix), "*"):
		return "a * stands only for all names below a domain: write " + u.Scheme + "://*.example.com"
	case strings.HasPrefix(u.Host, "."):
		return "for all names below a domain write " + u.Scheme + "://*" + u.Host
	case !isPort(u.Port()):
		return "its port is not from 1 to 65535"
	}
	return ""
}
