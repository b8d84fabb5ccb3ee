package access

import (
	"crypto/x509"
	"fmt"
	"net/url"
	"regexp"
	"strings"
)

// This file finds the limits that a service escapes because its certificate gets another entry. Stored files must still
// open, so such a limit is passed on to that entry; see policy.passOnLimit.

var (
	hostPattern    = regexp.MustCompile(`^[\w*-]+(\.[\w*-]+)*$`)
	addressPattern = regexp.MustCompile(`^\d+\.\d+(\.[\d*]+)+$`)
	subjectPattern = regexp.MustCompile(`(?i)^\s*CN\s*=\s*\S`)
	otherAttribute = regexp.MustCompile(`(?i)[,;/+]\s*(CN|O|OU|C|L|ST|DC|UID|street|postalCode|serialNumber|emailAddress)\s*=`)
	spiffePattern  = regexp.MustCompile(`^[^/]+//[^/\s:@]+(/[^/\s]+)+$`)
	uriPattern     = regexp.MustCompile(`(?i)^[a-z][a-z\d+.-]*://\S+$`)
)

// spellingFix returns how to correct a pattern that matches no valid certificate, or "".
func spellingFix(pattern string) string {
	switch kind := kindOf(pattern); {
	case kind == spiffeKind && !spiffePattern.MatchString(pattern):
		return "write a SPIFFE ID with its path and no final slash, or end it with /* for all IDs below"
	case kind == subjectKind && (!subjectPattern.MatchString(pattern) || otherAttribute.MatchString(pattern)):
		return "write CN= and the common name without the rest of the subject, or a URI without a prefix"
	case kind == "ws://", kind == "wss://", kind == hostKind && (!hostPattern.MatchString(pattern) || addressPattern.MatchString(pattern)):
		return "write one host name and no address or port, CN= and a common name, or a URI with its scheme, such as spiffe://"
	case kind != hostKind && kind != subjectKind && !uriPattern.MatchString(pattern):
		return "begin the URI with its scheme alone, such as spiffe://, and remove any spaces"
	}
	return ""
}

// sampleOf returns a certificate whose only name is the text of pattern. Only a wildcard matches a * in that name, so a pattern
// that matches the sample matches every certificate that pattern does.
func sampleOf(pattern string) *x509.Certificate {
	var sample x509.Certificate
	switch kindOf(pattern) {
	case hostKind:
		sample.DNSNames = []string{pattern}
	case subjectKind:
		_, name, _ := strings.Cut(pattern, "=")
		sample.Subject.CommonName = strings.TrimSpace(name)
	default:
		sample.URIs = []*url.URL{{Opaque: pattern}}
	}
	return &sample
}

// fold returns a pattern that ignores case, spaces and the kind of name, and so matches at least what pattern does.
func fold(pattern string) string {
	if hasName(new(x509.Certificate), pattern) { // CN=* matches every certificate
		return "*"
	}
	return strings.ToLower(strings.Join(strings.Fields(pattern), ""))
}

// covers reports whether c matches all the certificates that other does.
func (c *caller) covers(other *caller) bool {
	return matches(c.folded, other.folded) && hasName(sampleOf(other.Certificate), c.Certificate) // the first test only saves time
}

// checkPattern returns why no certificate gets the entry c, and how to fix that. Both are empty if some certificate does.
func (p *policy) checkPattern(c *caller) (cause, fix string) {
	if fix := spellingFix(c.Certificate); fix != "" {
		return "its certificate pattern is malformed", fix
	}
	first := p.firstCaller(func(other *caller) bool { return other == c || other.Name != c.Name && other.covers(c) })
	if first != c {
		return fmt.Sprintf("the earlier entry %q matches all its certificates", first.Name), fmt.Sprintf("move %q above %q", c.Name, first.Name)
	}
	return "", ""
}

// doubtAbout returns why the certificate of the named caller may get another entry than that of its name, or "".
func (p *policy) doubtAbout(name string) string {
	c := p.byName[name]
	if c != nil && c.Certificate == "" {
		return ""
	}
	if c != nil {
		if cause, fix := p.checkPattern(c); cause != "" {
			return fmt.Sprintf("no certificate gets the entry %q, because %s; %s", name, cause, fix)
		}
	}
	first := p.firstCaller(func(other *caller) bool {
		return other == c || other.hasWildcard() && (c == nil || competes(other, c))
	})
	if first == c {
		return ""
	}
	return fmt.Sprintf("the certificate of %q may get the entry %q, whose pattern has a wildcard; check that certificate", name, first.Name)
}

// competes reports whether an earlier entry may take certificates that were meant for a later one. An entry for a subset of them
// does not, because it is a deliberate exception.
func competes(earlier, later *caller) bool {
	kind := kindOf(later.Certificate)
	singleName := kind == kindOf(earlier.Certificate) && (kind == subjectKind || kind == spiffeKind) // a certificate has only one of each
	return (!singleName || mayOverlap(earlier.folded, later.folded)) && !isNamed(sampleOf(earlier.Certificate), later.Certificate)
}

// mayOverlap reports false only if no text matches both patterns, because they begin or end differently.
func mayOverlap(a, b string) bool {
	x, y := strings.Split(a, "*"), strings.Split(b, "*")
	endX, endY := x[len(x)-1], y[len(y)-1]
	return (strings.HasPrefix(x[0], y[0]) || strings.HasPrefix(y[0], x[0])) && (strings.HasSuffix(endX, endY) || strings.HasSuffix(endY, endX))
}
