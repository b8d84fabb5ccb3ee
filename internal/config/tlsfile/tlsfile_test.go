package tlsfile_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/config/tlsfile"
)

// writeCertificate changes to a temporary directory with cert.pem, cert.der and key.pem.
func writeCertificate(t *testing.T, notAfter time.Time) {
	t.Helper()
	t.Chdir(t.TempDir())
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{NotAfter: notAfter}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string][]byte{
		"cert.der": cert,
		"cert.pem": pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		"key.pem":  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}),
	} {
		if err := os.WriteFile(name, data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestOpenMutualTLS(t *testing.T) {
	writeCertificate(t, time.Now().AddDate(1, 0, 0))
	source, err := tlsfile.Open(tlsfile.Files{Cert: "cert.pem", Key: "key.pem", CA: "cert.der", ClientCA: "cert.pem"})
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	client := source.Client(log)
	server, err := source.Server(log).GetConfigForClient(nil)
	if err != nil {
		t.Fatal(err)
	}
	if len(server.Certificates) != 1 || len(client.Certificates) != 1 {
		t.Error("both ends must present the certificate")
	}
	if server.ClientAuth != tls.VerifyClientCertIfGiven {
		t.Errorf("ClientAuth = %v, want VerifyClientCertIfGiven", server.ClientAuth)
	}
	if client.RootCAs == nil || !client.RootCAs.Equal(server.ClientCAs) {
		t.Error("the DER and PEM forms give different pools")
	}
}

func TestOpenRejectsInvalidFiles(t *testing.T) {
	writeCertificate(t, time.Date(2001, 2, 3, 0, 0, 0, 0, time.UTC))
	for files, want := range map[tlsfile.Files]string{
		{Cert: "cert.pem"}:                 "certificate cert.pem is set without a private key",
		{Key: "key.pem"}:                   "private key key.pem is set without a certificate",
		{CA: "key.pem"}:                    "key.pem contains no PEM certificate",
		{Cert: "cert.pem", Key: "key.pem"}: "certificate cert.pem expired on 2001-02-03",
	} {
		if _, err := tlsfile.Open(files); err == nil || err.Error() != want {
			t.Errorf("%+v: got %v, want %q", files, err, want)
		}
	}
}
