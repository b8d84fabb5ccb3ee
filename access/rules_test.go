package access

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestEmptyListsGrantNothing(t *testing.T) {
	for _, row := range []struct {
		rules, function string
		locs            []string
		want            bool
	}{
		{"call = ['f']", "f", []string{"us"}, true},
		{"call = ['f']\nat = ['*']", "f", []string{"us"}, true},
		{"call = ['f']\nat = []", "f", []string{"us"}, false},
		{"call = ['f']\nat = [\n# 'us',\n]", "f", []string{"us"}, false},
		{"call = ['f']\nat = ['']", "f", []string{"us"}, false},
		{"call = ['f']\nat = []", "f", nil, true}, // as with any other list
		{"call = []", "f", nil, false},
		{"call = ['']", "f", nil, false},
		{"call = ['mpreg.peers']", "list_peers", nil, true},
		{"call = ['list_peers']", "list_peers", nil, false},
		{"call = ['GET /metrics']", "HEAD /metrics", nil, true},
	} {
		f, err := Open(file(t, "[[caller]]\nname = 'a'\ncertificate = 'a'\n"+row.rules))
		testkit.Must(t, err)
		if got, why := f.Check("a", row.function, row.locs...); got != row.want {
			t.Errorf("%+v: got %v: %s, want %v", row, got, why, row.want)
		}
	}
}

func TestEmptyCredentialsMatchNobody(t *testing.T) {
	unnamed := &x509.Certificate{DNSNames: []string{""}}
	for _, pattern := range []string{"", "CN=", "cn = "} {
		if isNamed(unnamed, pattern) {
			t.Errorf("%q matches a certificate without a name", pattern)
		}
	}
	for name, authenticate := range map[string]mpreg.Authenticator{
		"no authenticator": mpreg.AnyOf(),
		"no token":         mpreg.TokenHolder(mpreg.Identity{}),
		"empty token":      mpreg.TokenHolder(mpreg.Identity{}, "secret", ""),
	} {
		if _, err := authenticate(t.Context(), mpreg.Credentials{}); err == nil {
			t.Errorf("%s: accepted a caller without credentials", name)
		}
	}
}

// TestEntryPrecedence checks the order that the authorization guide documents.
func TestEntryPrecedence(t *testing.T) {
	p, err := read(file(t, fmt.Sprintf(`caller = [
		{ name = "first", certificate = "*.test" },
		{ name = "exact", certificate = "a.test" },
		{ name = "either", certificate = "CN=ops", token = %q, claims = {} },
	]`, hashOf("t"))))
	testkit.Must(t, err)
	host, ops := &x509.Certificate{DNSNames: []string{"a.test"}}, &x509.Certificate{Subject: pkix.Name{CommonName: "ops"}}
	for _, row := range []struct {
		token       string
		certificate *x509.Certificate
		want        string // empty if it is rejected
	}{
		{"", host, "first"}, {"t", host, "either"}, {"t", nil, "either"}, {"", ops, "either"}, {"wrong", ops, ""},
	} {
		found, err := p.identify(t.Context(), testkit.Quiet, row.token, row.certificate)
		if (err != nil) != (row.want == "") || err == nil && found.Name != row.want {
			t.Errorf("%+v: got %+v, %v", row, found.caller, err)
		}
	}
}
