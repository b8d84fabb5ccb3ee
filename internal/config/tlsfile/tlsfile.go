// Package tlsfile builds TLS configurations from files and reloads them when the files change.
package tlsfile

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/textfile"
)

// Files names the files of a configuration. Each may be empty.
type Files struct {
	Cert     string // this end's certificate, followed by its intermediates
	Key      string // the private key of Cert
	CA       string // CAs trusted when dialing; empty for the system roots
	ClientCA string // CAs trusted for client certificates
}

// Source provides the current configurations. It is safe for concurrent use.
type Source struct {
	hasCert bool
	files   *textfile.Source[configs]
}

type configs struct{ server, client *tls.Config }

// Open loads and validates the files.
func Open(f Files) (*Source, error) {
	names := slices.DeleteFunc([]string{f.Cert, f.Key, f.CA, f.ClientCA}, func(name string) bool { return name == "" })
	files, err := textfile.Open(f.load, names...)
	return &Source{f.Cert != "", files}, err
}

// Server returns a configuration for listening, or nil if there is no certificate. Each
// handshake uses the latest files.
func (s *Source) Server(log *slog.Logger) *tls.Config {
	if !s.hasCert {
		return nil
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			return s.files.Latest(log).server, nil
		},
	}
}

// Client returns the configuration for the next dial.
func (s *Source) Client(log *slog.Logger) *tls.Config { return s.files.Latest(log).client }

func (f Files) load() (c configs, err error) {
	c.server = &tls.Config{MinVersion: tls.VersionTLS12}
	c.client = &tls.Config{MinVersion: tls.VersionTLS12}
	if f.Cert != "" || f.Key != "" {
		pair, err := f.loadKeyPair()
		if err != nil {
			return c, err
		}
		c.server.Certificates = []tls.Certificate{pair}
		c.client.Certificates = c.server.Certificates // for mutual TLS
	}
	if f.CA != "" {
		if c.client.RootCAs, err = readCAs(f.CA); err != nil {
			return c, err
		}
	}
	if f.ClientCA != "" {
		if f.Cert == "" {
			return c, fmt.Errorf("client CA %s requires a server certificate and key", f.ClientCA)
		}
		if c.server.ClientCAs, err = readCAs(f.ClientCA); err != nil {
			return c, err
		}
		c.server.ClientAuth = tls.VerifyClientCertIfGiven // load balancer probes have no certificate
	}
	return c, nil
}

// loadKeyPair loads the certificate and its key, and rejects an expired certificate.
func (f Files) loadKeyPair() (pair tls.Certificate, err error) {
	switch {
	case f.Key == "":
		return pair, fmt.Errorf("certificate %s is set without a private key", f.Cert)
	case f.Cert == "":
		return pair, fmt.Errorf("private key %s is set without a certificate", f.Key)
	}
	cert, err := textfile.Read(f.Cert)
	if err != nil {
		return pair, err
	}
	key, err := textfile.Read(f.Key)
	if err != nil {
		return pair, err
	}
	if pair, err = tls.X509KeyPair(cert, key); err != nil {
		return pair, fmt.Errorf("loading certificate %s with key %s: %w", f.Cert, f.Key, err)
	}
	if time.Now().After(pair.Leaf.NotAfter) {
		return pair, fmt.Errorf("certificate %s expired on %s", f.Cert, pair.Leaf.NotAfter.Format(time.DateOnly))
	}
	return pair, nil
}

// readCAs reads CA certificates in PEM form, or in DER form as exported by Windows.
func readCAs(name string) (*x509.CertPool, error) {
	data, err := textfile.Read(name)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if roots.AppendCertsFromPEM(data) {
		return roots, nil
	}
	certificates, err := x509.ParseCertificates(data)
	if err != nil || len(certificates) == 0 {
		return nil, fmt.Errorf("%s contains no PEM certificate", name)
	}
	for _, certificate := range certificates {
		roots.AddCert(certificate)
	}
	return roots, nil
}
