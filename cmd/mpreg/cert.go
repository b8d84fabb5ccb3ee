package main

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/mpreg/mpreg"

	"github.com/mpreg/mpreg/internal/atomicfile" //nolint:depguard // the tests of nodes replace files in the same way
	"github.com/mpreg/mpreg/internal/textfile"   //nolint:depguard // reads files as a node does
)

type certCommand struct {
	Names  []string `arg:"" optional:"" help:"Host names and IP addresses of the node, without ports, separated by spaces or commas. [default: this machine's names and addresses]"`
	Client bool     `help:"Create a client certificate, which a node cannot use. The first name identifies the caller."`
	Dir    string   `default:"." placeholder:"DIR" help:"Directory for the CA and certificate files. [default: current directory]"`
	format
}

// Help shows how the output is used.
func (*certCommand) Help() string {
	return `The first run also creates a CA: ca.pem and its private key, ca-key.pem. The output sets the environment variables for a node, or for a client with --client:

  mpreg cert >> .env

For another machine, pass its names: "mpreg cert db1.example.com 10.0.0.5" writes db1.example.com.pem and db1.example.com-key.pem. Copy both files and ca.pem to that machine. Keep ca-key.pem here; you need it to issue more certificates. A host name that is not ASCII is written as DNS has it, such as xn--bro-hoa for büro.

Certificates are valid for 825 days. Run the same command again to renew one. Running nodes reload it without a restart.`
}

// The periods are in days. Some systems refuse certificates of longer ones, also of a CA of
// one's own.
const (
	caDays   = 3650
	certDays = 825
)

// Run makes a certificate.
func (c *certCommand) Run(std stdio) error {
	if !c.Client {
		hosts, err := splitHosts(c.Names)
		if err != nil {
			return usageError{err}
		}
		c.Names = hosts
	}
	name, host := "node", "localhost"
	switch {
	case len(c.Names) > 0:
		host = dialableHost(c.Names)
		name = strings.NewReplacer("*", "_", ":", "_").Replace(strings.Trim(c.Names[0], "[]")) // of a file, on all systems
	case c.Client:
		return usageError{errors.New("--client requires a caller name, as in: mpreg cert --client billing")}
	default:
		hostname, _ := os.Hostname() // without it, localhost and the addresses are left
		c.Names = ownNames(hostname)
	}
	if !filepath.IsLocal(name) || strings.ContainsAny(name, `/\`) || strings.ContainsFunc(name, unicode.IsControl) {
		return usageError{fmt.Errorf("invalid host or caller name %q", name)}
	}
	if name == "ca" || name == "ca-key" {
		return usageError{fmt.Errorf("the name %q is reserved for the CA's files; choose another first name", name)}
	}
	ca, err := c.authority()
	if err != nil {
		return usageError{err}
	}
	cert, key := filepath.Join(c.Dir, name+".pem"), filepath.Join(c.Dir, name+"-key.pem")
	old, err := c.previous(cert, ca)
	if err != nil {
		return usageError{err}
	}
	issued, err := issue(c.template(), ca, cert, key)
	if err != nil {
		return err
	}
	if dropped := droppedHosts(old, issued.Leaf); len(dropped) > 0 {
		fmt.Fprintf(std.err, "mpreg: warning: %s is no longer valid for %s; to keep a name, list it again\n", cert, strings.Join(dropped, ", "))
	}
	variables := []string{"MPREG_TLS_CERT", cert, "MPREG_TLS_KEY", key, "MPREG_TLS_CA", filepath.Join(c.Dir, "ca.pem")}
	if !c.Client && host != "" {
		variables = append(variables, "MPREG_URL", "wss://"+net.JoinHostPort(host, strconv.Itoa(mpreg.DefaultPort)))
	}
	return c.setVariables(std.out, variables...)
}

// template says what the certificate is for.
func (c *certCommand) template() *x509.Certificate {
	t := &x509.Certificate{
		Subject:     pkix.Name{CommonName: c.Names[0]},
		NotAfter:    time.Now().AddDate(0, 0, certDays),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
	if c.Client {
		return t
	}
	t.ExtKeyUsage = append(t.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	for _, name := range c.Names {
		if ip := net.ParseIP(strings.Trim(name, "[]")); ip != nil {
			t.IPAddresses = append(t.IPAddresses, ip)
		} else {
			t.DNSNames = append(t.DNSNames, strings.TrimSuffix(name, "."))
		}
	}
	return t
}

// ownNames returns the names and addresses by which nodes on this machine can be reached.
func ownNames(hostname string) []string {
	names := []string{"localhost"}
	if host, ok := asciiHost(hostname); ok && host != "" {
		names = append([]string{host}, names...)
	}
	addresses, _ := net.InterfaceAddrs() // without them the names are left
	for _, address := range addresses {
		if ip, ok := address.(*net.IPNet); ok && !ip.IP.IsLinkLocalUnicast() {
			names = append(names, ip.IP.String())
		}
	}
	return names
}

// authority returns the CA of the directory, and makes it if there is none.
func (c *certCommand) authority() (*tls.Certificate, error) {
	cert, key := filepath.Join(c.Dir, "ca.pem"), filepath.Join(c.Dir, "ca-key.pem")
	ca, err := readKeyPair(cert, key)
	switch {
	case err == nil:
		return &ca, nil
	case exists(cert) && !exists(key):
		return nil, fmt.Errorf("found %s but not its private key %s; run this command where the key is, or choose another directory with --dir", cert, key)
	case exists(cert) || exists(key):
		return nil, fmt.Errorf("cannot load the CA from %s and %s: %w", cert, key, err)
	}
	if err := os.MkdirAll(c.Dir, 0o750); err != nil {
		return nil, err
	}
	return issue(&x509.Certificate{
		Subject:  pkix.Name{CommonName: "mpreg CA " + time.Now().Format(time.DateOnly)},
		NotAfter: time.Now().AddDate(0, 0, caDays),
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		IsCA:     true,
	}, nil, cert, key)
}

func exists(name string) bool {
	_, err := os.Lstat(name)
	return !errors.Is(err, fs.ErrNotExist)
}

// previous returns the certificate in the file name, or nil if there is no such file. It fails if the
// certificate must not be replaced: one from another CA cannot be issued again, and a running node or
// client would reload one of the other kind.
func (c *certCommand) previous(name string, ca *tls.Certificate) (old *x509.Certificate, err error) {
	data, err := textfile.Read(name)
	if errors.Is(err, fs.ErrNotExist) {
		return old, nil
	}
	if block, _ := pem.Decode(data); block != nil {
		old, err = x509.ParseCertificate(block.Bytes)
	}
	if err != nil || old == nil || old.IsCA || old.CheckSignatureFrom(ca.Leaf) != nil {
		return nil, fmt.Errorf("%s already exists and is not a certificate issued by this directory's CA; move it, or choose another directory with --dir", name)
	}
	const remedy = "choose another name, or delete the file if it is no longer used"
	switch forNode := slices.Contains(old.ExtKeyUsage, x509.ExtKeyUsageServerAuth); {
	case forNode && c.Client:
		return nil, fmt.Errorf("%s is a node certificate, which a client certificate cannot replace; %s", name, remedy)
	case !forNode && !c.Client:
		return nil, fmt.Errorf("%s is a client certificate; renew it with --client, %s", name, remedy)
	}
	return old, nil
}

// issue writes a certificate and its private key. Without a CA the certificate signs itself.
func issue(template *x509.Certificate, ca *tls.Certificate, certFile, keyFile string) (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template.NotBefore = time.Now().Add(-time.Hour) // for clocks that are slow
	template.BasicConstraintsValid = true
	parent, signer := template, crypto.PrivateKey(key)
	if ca != nil {
		parent, signer = ca.Leaf, ca.PrivateKey
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	// A node that looks between the two writes sees a pair that does not fit, and waits.
	if err := writePEM(keyFile, "PRIVATE KEY", private, atomicfile.Private); err != nil {
		return nil, err
	}
	if err := writePEM(certFile, "CERTIFICATE", der, atomicfile.Public); err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
}

func writePEM(name, kind string, der []byte, mode fs.FileMode) error {
	return atomicfile.Write(name, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), mode)
}

// setVariables prints lines for a file .env: names and values in turn.
func (f format) setVariables(w io.Writer, pairs ...string) error {
	var lines []string
	values := make(map[string]string)
	for pair := range slices.Chunk(pairs, 2) {
		name, value := pair[0], pair[len(pair)-1]
		lines, values[name] = append(lines, name+"="+quotedValue(value)), value
	}
	return f.print(w, values, strings.Join(lines, "\n"))
}

// quotedValue returns a value as a file .env and a shell read it.
func quotedValue(value string) string {
	if strings.ContainsAny(value, " \t#$'\"\\`;&|<>()*?") {
		return "'" + strings.ReplaceAll(value, "'", `'\''`) + "'"
	}
	return value
}
