package main

import (
	"crypto/x509"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/net/idna"
)

// hostName matches a DNS name or a wildcard for its first label. It allows underscores, which container
// names have and TLS clients accept.
var hostName = regexp.MustCompile(`^(\*\.)?(\w[\w-]{0,62}\.)*\w[\w-]{0,62}\.?$`)

// dottedNumbers matches what is meant as an IPv4 address.
var dottedNumbers = regexp.MustCompile(`^\d+(\.\d*)+$`)

const maxHostName = 253

// splitHosts splits comma-separated arguments into host names and IP addresses. It rejects anything
// else, because crypto/x509 would sign it and no client would ever match it.
func splitHosts(args []string) ([]string, error) {
	var hosts []string
	for _, arg := range args {
		for host := range strings.SplitSeq(strings.TrimSuffix(strings.TrimSpace(arg), ","), ",") {
			host = strings.TrimSpace(host)
			ascii, ok := asciiHost(host)
			if !ok || !isHost(ascii) {
				return nil, fmt.Errorf("invalid host or caller name %q: %s", host, hostHint(host))
			}
			hosts = append(hosts, ascii)
		}
	}
	return hosts, nil
}

// asciiHost returns a host's name as DNS and certificates have it, such as xn--bro-hoa for büro. It reports false if the
// name has no such form.
func asciiHost(host string) (ascii string, ok bool) {
	if !strings.ContainsFunc(host, func(r rune) bool { return r > unicode.MaxASCII }) {
		return host, true
	}
	ascii, err := idna.New(idna.MapForLookup(), idna.StrictDomainName(false)).ToASCII(host)
	return ascii, err == nil && utf8.ValidString(host) && isHost(ascii)
}

func isHost(s string) bool {
	if net.ParseIP(strings.Trim(s, "[]")) != nil {
		return true
	}
	return len(s) <= maxHostName && hostName.MatchString(s) && !dottedNumbers.MatchString(s)
}

// hostHint says what to write instead of an invalid host.
func hostHint(s string) string {
	if u, err := url.Parse(s); err == nil && isHost(u.Hostname()) {
		return "a certificate names a host, not a URL; use " + u.Hostname()
	}
	if host, _, err := net.SplitHostPort(s); err == nil && isHost(host) {
		return "a certificate is valid for all ports; use " + host
	}
	return "expected an IP address or a host name, such as 10.0.0.5, db1.example.com or *.example.com"
}

// dialableHost returns the first of hosts that is not a wildcard, or "".
func dialableHost(hosts []string) string {
	for _, host := range hosts {
		if !strings.HasPrefix(host, "*") {
			return strings.Trim(host, "[]")
		}
	}
	return ""
}

// droppedHosts returns the hosts that old names and renewed does not cover. old may be nil.
func droppedHosts(old, renewed *x509.Certificate) []string {
	if old == nil {
		return nil
	}
	hosts := slices.Clone(old.DNSNames)
	for _, ip := range old.IPAddresses {
		hosts = append(hosts, ip.String())
	}
	return slices.DeleteFunc(hosts, func(host string) bool { return renewed.VerifyHostname(host) == nil })
}
