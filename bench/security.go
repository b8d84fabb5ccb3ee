package main

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
)

// smallValue is the size in bytes of the value in scenarios that do not measure payloads.
const smallValue = 100

// directCall runs on the node to which the client is connected, and relayedCall on another.
var directCall, relayedCall = chain("a").calls, chain("b").calls

var securedSection = compare("secured",
	"A 100 B call in CBOR. Secured nodes have TLS, an access file and metrics; plain nodes have none of them. "+
		"net/rpc runs over TLS and is never relayed. Each pair is subject / reference:",
	[]match{
		scenario("secured direct vs net/rpc", smallValue, manyCallers, securedCluster.run(directCall, cbor), bytesEcho.overGob(true)),
		scenario("secured relayed vs net/rpc", smallValue, manyCallers, securedCluster.run(relayedCall, cbor), bytesEcho.overGob(true)),
		overhead("secured direct", securedCluster, directCall),
		overhead("secured relayed", securedCluster, relayedCall),
		overhead("TLS", deployment{tls: true}, directCall),
		overhead("access file", accessCluster, directCall),
	})

// overhead compares a deployment with a plain cluster.
func overhead(name string, d deployment, w workload) match {
	return scenario(name+" vs plain", smallValue, manyCallers, d.run(w, cbor), plainCluster.run(w, cbor))
}

const clientToken, nodeToken = "app", "node"

// accessFile has a rate limit that is checked on every call, but never reached.
const accessFile = `caller = [
  {name = "app", token = "sha256:%x", call = ["invoice.*", "stage.*", "message*"], rate = 1e9},
  {name = "nodes", token = "sha256:%x", node = true},
]`

// accessOptions writes an access file, and returns the options of a node that enforces it.
// Closing file removes it.
func accessOptions() (opts []mpreg.ServerOption, file io.Closer, err error) {
	dir, err := os.MkdirTemp("", "bench")
	if err != nil {
		return nil, nil, err
	}
	remove := closing(func() error { return os.RemoveAll(dir) })
	name := filepath.Join(dir, "access.toml")
	text := fmt.Appendf(nil, accessFile, sha256.Sum256([]byte(clientToken)), sha256.Sum256([]byte(nodeToken)))
	if err := os.WriteFile(name, text, 0o600); err != nil {
		return nil, nil, closedBecause(err, remove)
	}
	rules, err := access.Open(name)
	if err != nil {
		return nil, nil, closedBecause(err, remove)
	}
	return append(rules.Options(logger), mpreg.WithToken(nodeToken)), remove, nil
}

// tlsConfig returns a configuration that both presents and trusts a certificate for 127.0.0.1.
// The key is fixed, so that all processes derive the same certificate. It protects nothing.
func tlsConfig() (*tls.Config, error) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		NotAfter:     time.Date(9999, time.January, 1, 0, 0, 0, 0, time.UTC),
		IPAddresses:  []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AddCert(certificate)
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		RootCAs:      roots,
		ServerName:   "127.0.0.1",
		MinVersion:   tls.VersionTLS13,
	}, nil
}
