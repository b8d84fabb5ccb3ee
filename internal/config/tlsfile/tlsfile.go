// Package tlsfile makes TLS configurations of files, and reads the files again when they have
// changed.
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
	Cert     string // the certificate of this end, and those between it and the CA
	Key      string // the private key of Cert
	CA       string // which CAs this end trusts when it dials; empty: those of the system
	ClientCA string // of which CAs the other end may have a certificate when it dials this one
}

// Source has the configurations of some files.
type Source struct {
	listens bool // there is a certificate
	files   *textfile.Source[configs]
}

type configs struct{ server, client *tls.Config }

// Open reads the files.
func Open(f Files) (*Source, error) {
	names := slices.DeleteFunc([]string{f.Cert, f.Key, f.CA, f.ClientCA}, func(name string) bool { return name == "" })
	files, err := textfile.Open(f.load, names...)
	return &Source{f.Cert != "", files}, err
}

// Server returns a configuration for listening, or nil if there is no certificate. Each
// handshake uses the latest files.
func (s *Source) Server(log *slog.Logger) *tls.Config {
	if !s.listens {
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

// load reads the files.
func (f Files) load() (c configs, err error) {
	c.server = &tls.Config{MinVersion: tls.VersionTLS12}
	c.client = &tls.Config{MinVersion: tls.VersionTLS12}
	if f.Cert != "" || f.Key != "" {
		pair, err := f.pair()
		if err != nil {
			return c, err
		}
		c.server.Certificates = []tls.Certificate{pair}
		c.client.Certificates = c.server.Certificates // for nodes that ask for one
	}
	if f.CA != "" {
		if c.client.RootCAs, err = readCAs(f.CA); err != nil {
			return c, err
		}
	}
	if f.ClientCA != "" {
		if f.Cert == "" {
			return c, fmt.Errorf("the CA %s is for callers, and only a node with a certificate of its own can ask them for one", f.ClientCA)
		}
		if c.server.ClientCAs, err = readCAs(f.ClientCA); err != nil {
			return c, err
		}
		c.server.ClientAuth = tls.VerifyClientCertIfGiven // the probe of a load balancer has none
	}
	return c, nil
}

// pair reads the certificate and its key.
func (f Files) pair() (pair tls.Certificate, err error) {
	switch {
	case f.Key == "":
		return pair, fmt.Errorf("the certificate %s needs its private key", f.Cert)
	case f.Cert == "":
		return pair, fmt.Errorf("the private key %s needs its certificate", f.Key)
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
		return pair, fmt.Errorf("%s with the key %s: %w", f.Cert, f.Key, err)
	}
	if time.Now().After(pair.Leaf.NotAfter) {
		return pair, fmt.Errorf("the certificate %s has expired on %s", f.Cert, pair.Leaf.NotAfter.Format(time.DateOnly))
	}
	return pair, nil
}

// readCAs reads a file of CA certificates, in PEM form or in DER, as Windows exports them.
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
		return nil, fmt.Errorf("%s has no certificate in PEM form", name)
	}
	for _, certificate := range certificates {
		roots.AddCert(certificate)
	}
	return roots, nil
}
