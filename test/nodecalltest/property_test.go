package nodecalltest_test

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

func pick(r *rand.Rand, choices ...string) string { return choices[r.IntN(len(choices))] }

// patternFor returns a pattern with which an operator might mean the service, including the usual mistakes.
func patternFor(r *rand.Rand, service string) string {
	id := "spiffe://example.org/ns/" + service
	if r.IntN(8) == 0 {
		return pick(r, "example.org/ns/"+service+"/sa/default", "URI:"+id+"/sa/default", id+"/", "*/"+service+"/*", "CN="+service+",O=Shop")
	}
	return pick(r, id+"/sa/default", id+"/*", "CN="+service, "CN="+service+"*", "pod."+service+".svc", "*."+service+".svc", "*."+strings.ToUpper(service)+".*")
}

// randomFile returns entries in random order, for reports, another service, and groups of services.
func randomFile(r *rand.Rand) string {
	entry := func(name, pattern, rest string) string {
		return fmt.Sprintf("[[caller]]\nname = %q\ncertificate = %q\n%s\n", name, pattern, rest)
	}
	const open, limited = "node = true", "node = true\nnode_call = ['quote']"
	entries := []string{entry("reports", patternFor(r, "reports"), limited), entry("shop", patternFor(r, "shop"), pick(r, open, open, limited))}
	for i := range r.IntN(3) {
		group := pick(r, "spiffe://example.org/*", "spiffe://*/ns/*/sa/default", "spiffe://example.org/ns/s*", "*.svc", "*.local", "pod.*", "CN=*", "CN=*s", "CN=s*")
		entries = append(entries, entry(fmt.Sprint("group-", i), group, pick(r, open, open, limited, "call = ['*']")))
	}
	r.Shuffle(len(entries), func(i, j int) { entries[i], entries[j] = entries[j], entries[i] })
	return pick(r, "", "", "", "", "", "", "", trial+"\n") + strings.Join(entries, "")
}

// randomCertificate returns a certificate of reports. It has a name of each kind, and may be no valid SVID.
func randomCertificate(r *rand.Rand) x509.Certificate {
	c := x509.Certificate{
		Subject:  pkix.Name{CommonName: "reports", Organization: []string{"Shop"}},
		DNSNames: []string{"pod.reports.svc", "pod.reports.svc.cluster.local"},
		URIs:     []*url.URL{{Scheme: "spiffe", Host: "example.org", Path: "/ns/reports/sa/default"}},
	}
	switch r.IntN(8) {
	case 0:
		c.IsCA = true
	case 1:
		c.URIs = append(c.URIs, &url.URL{Scheme: "spiffe", Host: "example.org", Path: "/ns/shop/sa/default"})
	}
	return c
}

// TestDenialWithoutWarningHolds compares the decisions of mpreg access check, by name and by certificate, with those of a node.
func TestDenialWithoutWarningHolds(t *testing.T) {
	cases := 600
	if testing.Short() {
		cases = 40
	}
	var denials, escapes int
	for seed := range uint64(cases) {
		r := rand.New(rand.NewPCG(seed, 0))
		text, certificate := randomFile(r), randomCertificate(r)
		name := filepath.Join(t.TempDir(), "access.toml")
		testkit.Must(t, os.WriteFile(name, []byte(text), 0o600))
		file, err := access.Open(name)
		testkit.Must(t, err)
		allowed, _ := file.CheckNodes("charge", "reports")
		warnings, fault := file.Validate("reports")
		deniedByName := !allowed && fault == nil && len(warnings) == 0
		entry, isNode, _, _ := file.CheckCertificate(&certificate)
		allowedByCertificate, _ := file.CheckNodes("charge", entry)
		if !isNode {
			allowedByCertificate, _ = file.Check(entry, "charge")
		}

		charged := chargeWith(t, name, &certificate)
		if charged && deniedByName || charged != allowedByCertificate {
			t.Errorf("seed %d: charge ran: %t, denied by name: %t, allowed for the entry %q: %t\n%s", seed, charged, deniedByName, entry, allowedByCertificate, text)
		}
		if deniedByName {
			denials++
		} else if charged {
			escapes++
		}
	}
	t.Logf("%d denials without a warning, %d calls that ran", denials, escapes)
	if min(denials, escapes) < cases/10 {
		t.Errorf("got %d denials and %d calls that ran, want at least %d of each", denials, escapes, cases/10)
	}
}

// chargeWith reports whether the holder of a certificate, as a node or as a client, can charge at a node with the named file.
func chargeWith(t *testing.T, name string, certificate *x509.Certificate) (charged bool) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		ca := testkit.NewCA(t)
		file, err := access.Open(name)
		testkit.Must(t, err)
		holder := ca.Trusted()
		holder.Certificates = []tls.Certificate{ca.Sign(*certificate)}
		c := mpregtest.NewCluster(t, 2, mpregtest.NoWait(),
			mpregtest.Config(func(i int, cfg *mpreg.Config) {
				cfg.Peers, cfg.Unreachable = []string{"wss://node-0"}, i == 1
				if i == 0 {
					cfg.TLSCert, cfg.TLSKey = ca.IssueHost("node-0")
					cfg.Peers, cfg.TLSClientCA = nil, ca.File
				}
			}),
			mpregtest.ServerOptions(func(i int) []mpreg.ServerOption {
				if i == 0 {
					return append(file.Options(testkit.Quiet), mpreg.WithLogger(testkit.Quiet))
				}
				return []mpreg.ServerOption{mpreg.WithTLS(holder), mpreg.WithLogger(testkit.Quiet)}
			}))
		c.Node(0).Server().MustRegister("charge", func() {})
		testkit.Pass(3 * time.Second)
		for _, client := range []*mpreg.Client{c.Node(1).Server().Client(), c.Node(0).Client(mpreg.WithTLS(holder), mpreg.WithLogger(testkit.Quiet))} {
			_, err := client.With(mpreg.Timeout(time.Minute)).Call(t.Context(), "charge")
			if errors.Is(err, mpreg.DeadlineExceeded) {
				t.Errorf("got %v, want a decision", err)
			}
			charged = charged || err == nil
		}
	})
	return charged
}
