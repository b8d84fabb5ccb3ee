package access

import (
	"crypto/tls"
	"crypto/x509"
	"net/url"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

// withURI returns a certificate whose only name is uri.
func withURI(t *testing.T, uri string) *x509.Certificate {
	t.Helper()
	parsed, err := url.Parse(uri)
	testkit.Must(t, err)
	return &x509.Certificate{URIs: []*url.URL{parsed}}
}

func TestURIPatterns(t *testing.T) {
	const billing = "spiffe://prod.example.org/ns/shop/sa/billing"
	for _, row := range []struct {
		pattern, uri string
		want         bool
	}{
		{billing, billing, true},
		{"SPIFFE://Prod.Example.org/ns/shop/sa/billing", billing, true},
		{"spiffe://prod.example.org/*", billing, true},
		{"spiffe://*.example.org/ns/*/sa/billing", billing, true},
		{"https://example.org/id?service=billing", "https://example.org/id?service=billing", true},
		{"spiffe://prod.example.org/ns/shop/sa/Billing", billing, false},
		{"spiffe://prod.example.org", billing, false},
		{billing, billing + "-test", false},
		{"https://prod.example.org/*", billing, false},
		{"spiffe://*.example.org/billing", "spiffe://other.test/x.example.org/billing", false},
		{"spiffe://*.example.org", "spiffe://other.test?x.example.org", false},
		{"spiffe://example.org/*", "spiffe://example.org@other.test/billing", false},
	} {
		if got := isNamed(withURI(t, row.uri), row.pattern); got != row.want {
			t.Errorf("%s matches %s: got %t, want %t", row.pattern, row.uri, got, row.want)
		}
	}
}

func TestOtherPatternsMatchNoURI(t *testing.T) {
	patterns := []string{
		"", "*", "**", "*.*", "*.example.org", "billing.example.org", "*billing*", "s*", "spiffe*", "spiffe:*", "*/*", "*://*", "*://*/*", "s*://*/*",
		"CN=billing", "CN=spiffe://*/*", "URI=*",
	}
	for _, uri := range []string{"spiffe://billing.example.org", "spiffe://other.test/billing.example.org", "urn:billing.example.org"} {
		for _, pattern := range patterns {
			if isNamed(withURI(t, uri), pattern) {
				t.Errorf("%q matches a certificate whose only name is %s", pattern, uri)
			}
		}
	}
}

func TestCallerWithSPIFFEID(t *testing.T) {
	const id = "spiffe://example.org/billing"
	p, err := read(file(t, "caller = [{ name = 'hosts', certificate = '*billing*' }, { name = 'billing', certificate = '"+id+"' }]"))
	testkit.Must(t, err)
	certificate := withURI(t, id)
	found, err := p.identify(t.Context(), testkit.Quiet, "", certificate)
	if err != nil || found.Name != "billing" {
		t.Errorf("access file: got %+v and %v, want the entry billing", found.caller, err)
	}
	_, err = p.identify(t.Context(), testkit.Quiet, "", withURI(t, "spiffe://example.org/reports"))
	if err == nil || !strings.HasSuffix(err.Error(), "spiffe://example.org/reports") {
		t.Errorf("another ID: got %v, want an error that names it", err)
	}

	chain := []*x509.Certificate{certificate}
	credentials := mpreg.Credentials{TLS: &tls.ConnectionState{PeerCertificates: chain, VerifiedChains: [][]*x509.Certificate{chain}}}
	for pattern, want := range map[string]bool{id: true, "*": false} {
		if _, err := Certificate(pattern, mpreg.Identity{})(t.Context(), credentials); (err == nil) != want {
			t.Errorf("Certificate(%q): got %v, want it accepted: %t", pattern, err, want)
		}
	}
}
