package access

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit"
)

// openEntries opens a file with a node's entry for each pattern. The last is named reports, and may call only list.
func openEntries(t *testing.T, patterns ...string) *File {
	t.Helper()
	var text strings.Builder
	last := len(patterns) - 1
	for i, pattern := range patterns[:last] {
		fmt.Fprintf(&text, "[[caller]]\nname = 'earlier-%d'\ncertificate = %q\nnode = true\n", i, pattern)
	}
	fmt.Fprintf(&text, "[[caller]]\nname = 'reports'\ncertificate = %q\nnode = true\ncall = ['*']\nnode_call = ['list']\n", patterns[last])
	f, err := Open(file(t, text.String()))
	testkit.Must(t, err)
	return f
}

func wantFault(t *testing.T, f *File, about any, parts ...string) {
	t.Helper()
	_, err := f.Validate()
	if (err != nil) != (len(parts) > 0) {
		t.Errorf("%q: got the error %v, want one with %q", about, err, parts)
		return
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%q: got %q, want it to contain %q", about, err, part)
		}
	}
	if allowed, _ := f.Check("reports", "charge"); allowed { // a program may authorize with it
		t.Errorf("%q: the entry itself has lost its limit", about)
	}
}

func TestMalformedPatternOfLimit(t *testing.T) {
	for fix, patterns := range map[string][]string{
		"a URI with its scheme": {
			"example.org/ns/reports/sa/default", "*/sa/reports", "spiffe:/example.org/reports", "urn:shop:reports", "DNS:reports.example.org",
			"reports.example.org:6747", "reports.example.org.", ".example.org", "a.example.org,b.example.org", " reports", "10.0.0.5", "10.0.*", "büro",
			"wss://reports:6747", "ws://reports",
		},
		"no final slash": {
			"spiffe://example.org/ns/reports/", "spiffe://example.org", "spiffe://example.org*", "spiffe:///reports", "SPIFFE://example.org//reports",
			"spiffe://example.org:443/reports", "spiffe://example.org/reports ",
		},
		"without the rest of the subject": {
			"CN=reports,O=Shop", "cn=reports, OU = data", "O=Shop,CN=reports", "/CN=reports", "CN=reports/O=Shop", "CN=", "OU=reports", "URI=spiffe://example.org/a",
		},
		"its scheme alone": {"URI:spiffe://example.org/reports", "*://example.org/reports", " spiffe://example.org/reports", "https://example.org/a b"},
	} {
		for _, pattern := range patterns {
			wantFault(t, openEntries(t, pattern), pattern, `node_call of "reports" never applies`, fix)
		}
	}
	for _, pattern := range []string{
		"reports", "*.reports.svc", "Reports_1.example.org", "10-0-0-5.shop.pod", "*reports*", "1.*", "CN=reports", " cn = Reports, Inc.", "CN=*", "CN=a/env=b",
		"CN=spiffe://example.org/reports", "spiffe://example.org/*", "Spiffe://*/ns/*/sa/reports", "https://example.org/", "https://example.org/id?service=reports",
	} {
		wantFault(t, openEntries(t, pattern), pattern)
	}
}

func TestEarlierPatternBeforeLimit(t *testing.T) {
	const namespace = "spiffe://example.org/ns/reports/*"
	const covers, competes, harmless = 0, 1, 2
	for _, row := range []struct {
		earlier, limited string
		relation         int
	}{
		{"spiffe://example.org/*", namespace, covers},
		{"SPIFFE://*.ORG/ns/*/*", namespace, covers},
		{"*.example.org", "*.Reports.example.org", covers},
		{"Reports", "reports", covers},
		{"cn = reports", "CN=reports", covers},
		{"CN=r*", "CN=reports-*", covers},
		{"CN=*", namespace, covers}, // it matches even a certificate without a common name
		{"spiffe://example.org/ns/*/sa/default", namespace, competes},
		{"*.svc", namespace, competes},
		{"spiffe://example.org/*", "*.reports.svc", competes},
		{"cn = *-eu", "CN=reports-*", competes},
		{"*.cluster.local", "*.shop.svc", competes}, // a certificate can have both names
		{"CN=reports-*", "CN=*-eu", competes},
		{"spiffe://example.org/ns/shop/*", namespace, harmless},
		{"spiffe://example.org/ns/reports/sa/admin-*", namespace, harmless},
		{"spiffe://example.org/ns/reports/sa/admin", namespace, harmless},
		{"*.shop.svc", "*.svc", harmless},
		{"CN=*-eu", "CN=*-us", harmless},
		{"CN=pay-*", "CN=*", harmless},
		{"CN=ops", namespace, harmless},
		{"CN=Reports*", "CN=reports-*", competes}, // common names are case-sensitive, so it does not cover them
	} {
		f := openEntries(t, row.earlier, row.limited)
		if row.relation == covers {
			wantFault(t, f, row, `the earlier entry "earlier-0" matches all`, `move "reports" above "earlier-0"`)
			continue
		}
		wantFault(t, f, row)
		if warnings, _ := f.Validate("reports"); strings.Contains(fmt.Sprint(warnings), `"earlier-0"`) != (row.relation == competes) {
			t.Errorf("%v: got the warnings %q", row, warnings)
		}
	}
}

func TestCallListDoesNotLimitNode(t *testing.T) {
	f, err := Open(file(t, nodeEntry("open", "call = ['list']")+nodeEntry("limited", "node_call = []")))
	testkit.Must(t, err)
	for name, warns := range map[string]bool{"open": true, "limited": false} {
		if allowed, why := f.Check(name, "charge"); allowed || strings.Contains(why, "only node_call limits a node") != warns {
			t.Errorf("%s: got %t (%s), want a denial with a warning: %t", name, allowed, why, warns)
		}
	}
}

func TestWarningsAboutClientsAndUnlistedNames(t *testing.T) {
	f, err := Open(file(t, `caller = [
		{ name = "all", certificate = "*.example.org", call = ["*"] },
		{ name = "covered", certificate = "ops.example.org" },
		{ name = "misspelled", certificate = "CN=ops,O=Shop" },
		{ name = "token", `+anyToken+` },
	]`))
	testkit.Must(t, err)
	for name, want := range map[string]string{
		"all": "", "token": "", "covered": `move "covered" above "all"`, "misspelled": "rest of the subject", "unlisted": `may get the entry "all"`,
	} {
		warnings, err := f.Validate(name)
		if got := strings.Join(warnings, "\n"); err != nil || (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: got %q and %v, want only a warning with %q", name, got, err, want)
		}
	}
}

func TestSPIFFEIDNeedsLeafWithOneURI(t *testing.T) {
	const id = "spiffe://example.org/reports"
	for name, spoil := range map[string]func(*x509.Certificate){
		"two URIs":   func(c *x509.Certificate) { c.URIs = append(c.URIs, withURI(t, "https://example.org/a").URIs...) },
		"CA":         func(c *x509.Certificate) { c.IsCA = true },
		"signs":      func(c *x509.Certificate) { c.KeyUsage = x509.KeyUsageCertSign },
		"signs CRLs": func(c *x509.Certificate) { c.KeyUsage = x509.KeyUsageCRLSign },
	} {
		certificate := withURI(t, id)
		certificate.DNSNames = []string{"reports.svc"}
		spoil(certificate)
		const byID, byHost = "{ name = 'id', certificate = '" + id + "' },", "{ name = 'hosts', certificate = '*.svc' },"
		for entries, want := range map[string]string{byHost + byID: "hosts", byID + byHost: ""} {
			f, err := Open(file(t, "caller = ["+entries+"]"))
			testkit.Must(t, err)
			got, _, _, err := f.CheckCertificate(certificate)
			if got != want || want == "" && !strings.Contains(fmt.Sprint(err), "a SPIFFE ID does not count") {
				t.Errorf("%s, with %q: got the entry %q and %v, want %q", name, entries, got, err, want)
			}
		}
		if len(certificate.URIs) == 2 && !isNamed(certificate, "https://example.org/*") {
			t.Error("a URI of another scheme no longer matches")
		}
	}
}

func TestCertificateIsDescribedByAllItsNames(t *testing.T) {
	all := withURI(t, "spiffe://example.org/reports")
	all.Subject = pkix.Name{CommonName: "reports", Organization: []string{"Shop"}}
	all.DNSNames = []string{"a.svc", "b.svc"}
	for certificate, want := range map[*x509.Certificate]string{
		all:          "CN=reports or spiffe://example.org/reports or a.svc or b.svc",
		{IsCA: true}: "without names",
	} {
		if got := describeCertificate(certificate); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestPermissionsOfCertificate(t *testing.T) {
	const asNode = "node = true\n"
	for rest, want := range map[string]string{
		"":                            "as a client it may call no function; it may not join as a node",
		"call = ['a', 'b']\nat = []":  "as a client it may call a, b, at no loc; it may not join as a node",
		"call = ['a']\nat = ['eu']":   "as a client it may call a, at eu; it may not join as a node",
		asNode + "call = ['a']":       "as a node it may call every function; as a client it may call a",
		asNode + "node_call = []":     "node_call limits it to the built-in functions; as a client it may call no function",
		asNode + "node_call = ['l*']": "node_call limits it to l*; as a client it may call no function",
	} {
		f, err := Open(file(t, "[[caller]]\nname = 'x'\ncertificate = 'CN=x'\n"+rest))
		testkit.Must(t, err)
		name, node, got, err := f.CheckCertificate(sampleOf("CN=x"))
		if name != "x" || node != strings.HasPrefix(rest, asNode) || got != want || err != nil {
			t.Errorf("%q: got %q, %t, %q and %v, want %q", rest, name, node, got, err, want)
		}
	}
}
