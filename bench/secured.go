package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"io"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
)

// guardings are ways to guard a node that echoes.
var guardings = []contender{
	{name: "TLS", servers: []server{guardedNode(true, false)}, connect: guardedClient},
	{name: "access file", servers: []server{guardedNode(false, true)}, connect: guardedClient},
	{name: "TLS and access file", servers: []server{guardedNode(true, true)}, connect: guardedClient},
}

// accessText has a caller with the token "token", and a rate that no measurement reaches.
var accessText = fmt.Sprintf("[[caller]]\nname = \"caller\"\ntoken = \"sha256:%x\"\ncall = [\"other.*\", \"message\"]\nrate = 1e9\n", sha256.Sum256([]byte("token")))

// guardedNode returns a server with TLS, an access file, or both. With TLS its
// address is followed by a space and its certificate.
func guardedNode(withTLS, withAccess bool) server {
	return func(ctx context.Context, before []string) (string, io.Closer, error) {
		var options []mpreg.ServerOption
		suffix := ""
		if withTLS {
			certificate, err := selfSigned()
			if err != nil {
				return "", nil, err
			}
			suffix = " " + base64.StdEncoding.EncodeToString(certificate.Certificate[0])
			options = append(options, mpreg.WithTLS(&tls.Config{Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS13}))
		}
		if !withAccess {
			address, running, err := mpregNode(mpreg.Config{}, options, registerEcho)(ctx, before)
			return address + suffix, running, err
		}
		dir, err := os.MkdirTemp("", "bench")
		if err != nil {
			return "", nil, err
		}
		remove := closing(func() error { return os.RemoveAll(dir) })
		name := filepath.Join(dir, "access.toml")
		if err := os.WriteFile(name, []byte(accessText), 0o600); err != nil {
			return "", nil, closedBecause(err, remove)
		}
		file, err := access.Open(name)
		if err != nil {
			return "", nil, closedBecause(err, remove)
		}
		address, running, err := mpregNode(mpreg.Config{}, append(options, file.Options(logger)...), registerEcho)(ctx, before)
		if err != nil {
			return "", nil, closedBecause(err, remove)
		}
		return address + suffix, closers{remove, running}, nil
	}
}

// guardedClient connects to a guardedNode.
func guardedClient(ctx context.Context, address string) (client, error) {
	options := []mpreg.ClientOption{cbor, mpreg.WithToken("token")}
	url, encoded, withTLS := strings.Cut(address, " ")
	if withTLS {
		der, err := base64.StdEncoding.DecodeString(encoded)
		if err != nil {
			return client{}, err
		}
		certificate, err := x509.ParseCertificate(der)
		if err != nil {
			return client{}, err
		}
		roots := x509.NewCertPool()
		roots.AddCert(certificate)
		options = append(options, mpreg.WithTLS(&tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS13}))
	}
	return echoClient(options...)(ctx, url)
}

// selfSigned returns a certificate for 127.0.0.1.
func selfSigned() (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}
