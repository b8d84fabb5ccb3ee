package tlsfile_test

import (
	"bytes"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"log/slog"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/mpreg/mpreg/internal/config/tlsfile"
	"github.com/mpreg/mpreg/internal/health"
	"github.com/mpreg/mpreg/internal/testkit"
)

// keyOf returns the key of the subject with a one-letter name.
func keyOf(name string) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(bytes.Repeat([]byte(name), ed25519.SeedSize))
}

func endOf(year int) time.Time { return time.Date(year, 12, 31, 0, 0, 0, 0, time.UTC) }

func until(year int) health.Validity {
	return health.Validity{Due: endOf(year).AddDate(0, 0, -14), Expires: endOf(year)}
}

func issue(t *testing.T, subject, issuer string, year int) []byte {
	t.Helper()
	template := &x509.Certificate{Subject: pkix.Name{CommonName: subject}, NotAfter: endOf(year), IsCA: true, BasicConstraintsValid: true}
	der, err := x509.CreateCertificate(rand.Reader, template, &x509.Certificate{Subject: pkix.Name{CommonName: issuer}}, keyOf(subject).Public(), keyOf(issuer))
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func writeFile(t *testing.T, name string, blocks ...[]byte) {
	t.Helper()
	if err := os.WriteFile(name, bytes.Join(blocks, nil), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestExpiry(t *testing.T) {
	t.Chdir(t.TempDir())
	synctest.Test(t, func(t *testing.T) { // in the year 2000
		key, err := x509.MarshalPKCS8PrivateKey(keyOf("n"))
		if err != nil {
			t.Fatal(err)
		}
		writeFile(t, "key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
		writeFile(t, "cert", issue(t, "n", "i", 2003), issue(t, "i", "r", 2002))
		writeFile(t, "ca", issue(t, "a", "a", 2001), issue(t, "r", "r", 2005), issue(t, "r", "r", 2006), issue(t, "b", "b", 2020))
		writeFile(t, "clients", issue(t, "a", "a", 1999), issue(t, "b", "b", 2009), issue(t, "c", "c", 2008))
		source, err := tlsfile.Open(tlsfile.Files{Cert: "cert", Key: "key", CA: "ca", ClientCA: "clients"})
		if err != nil {
			t.Fatal(err)
		}
		expect := func(when string, node, ca, clientCA int) {
			t.Helper()
			testkit.Pass(time.Second)
			want := health.Certificates{"node": until(node), "ca": until(ca), "client_ca": until(clientCA)}
			if diff := cmp.Diff(want, source.Expiry(slog.New(slog.DiscardHandler))); diff != "" {
				t.Errorf("%s (-want +got):\n%s", when, diff)
			}
		}
		expect("at the start", 2002, 2006, 2008)
		writeFile(t, "cert", issue(t, "n", "b", 2010))
		writeFile(t, "clients", issue(t, "a", "a", 1998), issue(t, "c", "c", 1999))
		expect("after a renewal", 2010, 2020, 1999)
		writeFile(t, "cert", issue(t, "x", "b", 2015), issue(t, "b", "b", 2020))
		expect("after a failed reload", 2010, 2020, 1999)
	})
}
