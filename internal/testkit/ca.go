package testkit

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// CA signs certificates for 127.0.0.1, as files in a directory of the test.
type CA struct {
	File string // its own certificate

	t    testing.TB
	dir  string
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// NewCA returns a CA.
func NewCA(t testing.TB) *CA {
	t.Helper()
	ca := &CA{t: t, dir: t.TempDir()}
	ca.File = filepath.Join(ca.dir, "ca.pem")
	ca.cert, ca.key = ca.make("CA", ca.File, "", time.Now().Add(time.Hour))
	return ca
}

// Issue writes a certificate and its private key to files. It replaces those that it has issued
// for the same name.
func (ca *CA) Issue(name string) (cert, key string) {
	ca.t.Helper()
	return ca.IssueUntil(name, time.Now().Add(time.Hour))
}

// IssueUntil is [CA.Issue] with another expiry than in an hour.
func (ca *CA) IssueUntil(name string, expiry time.Time) (cert, key string) {
	ca.t.Helper()
	cert, key = filepath.Join(ca.dir, name+".pem"), filepath.Join(ca.dir, name+"-key.pem")
	ca.make(name, cert, key, expiry)
	return cert, key
}

// IssueHost is [CA.Issue] for a certificate that is also valid for the host with that name, and for any aliases.
func (ca *CA) IssueHost(host string, aliases ...string) (cert, key string) {
	ca.t.Helper()
	cert, key = filepath.Join(ca.dir, host+".pem"), filepath.Join(ca.dir, host+"-key.pem")
	ca.make(host, cert, key, time.Now().Add(time.Hour), append([]string{host}, aliases...)...)
	return cert, key
}

// IssueName is [CA.Issue] for a certificate that is valid for a host name, but for no address.
func (ca *CA) IssueName(host string) (cert, key string) {
	ca.t.Helper()
	pair := ca.Sign(x509.Certificate{DNSNames: []string{host}})
	private, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	Must(ca.t, err)
	cert, key = filepath.Join(ca.dir, host+".pem"), filepath.Join(ca.dir, host+"-key.pem")
	Must(ca.t, os.WriteFile(cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]}), 0o600))
	Must(ca.t, os.WriteFile(key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600))
	return cert, key
}

// Sign returns a certificate with the names and usages of template, which is valid for an hour.
func (ca *CA) Sign(template x509.Certificate) tls.Certificate {
	ca.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	Must(ca.t, err)
	template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	template.BasicConstraintsValid = true
	der, err := x509.CreateCertificate(rand.Reader, &template, ca.cert, &key.PublicKey, ca.key)
	Must(ca.t, err)
	leaf, err := x509.ParseCertificate(der)
	Must(ca.t, err)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

// Trusted returns a configuration that trusts what this CA signs.
func (ca *CA) Trusted() *tls.Config {
	roots := x509.NewCertPool()
	roots.AddCert(ca.cert)
	return &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
}

// make writes a certificate to a file, and the private key to another one if that has a name.
func (ca *CA) make(name, cert, keyFile string, expiry time.Time, hosts ...string) (*x509.Certificate, *ecdsa.PrivateKey) {
	ca.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	Must(ca.t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()),
		Subject:      pkix.Name{CommonName: name},
		NotBefore:    time.Now().Add(-time.Hour),
		NotAfter:     expiry,
		IPAddresses:  []net.IP{net.IPv4(127, 0, 0, 1)},
		DNSNames:     hosts,
		IsCA:         ca.cert == nil, BasicConstraintsValid: true,
	}
	if template.IsCA {
		template.KeyUsage = x509.KeyUsageCertSign // Python 3.13 and later require it
	}
	parent, signer := template, key
	if ca.cert != nil {
		parent, signer = ca.cert, ca.key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signer)
	Must(ca.t, err)
	made, err := x509.ParseCertificate(der)
	Must(ca.t, err)
	if keyFile != "" {
		private, err := x509.MarshalPKCS8PrivateKey(key)
		Must(ca.t, err)
		Must(ca.t, os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600))
	}
	Must(ca.t, os.WriteFile(cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	return made, key
}
