package nodecalltest_test

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// verifiedByHost returns a request whose server has verified the chain.
func verifiedByHost(t *testing.T, chain ...*x509.Certificate) *http.Request {
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "https://localhost/who", http.NoBody)
	r.TLS = &tls.ConnectionState{PeerCertificates: chain, VerifiedChains: [][]*x509.Certificate{chain}}
	return r
}

func TestVerificationOfChains(t *testing.T) {
	s := newSite(t)
	intermediate := s.ca.Sign(x509.Certificate{Subject: pkix.Name{CommonName: "issuer"}, IsCA: true, KeyUsage: x509.KeyUsageCertSign})
	foreign := s.tlsOf(s.foreign, "ops").Certificates[0].Leaf
	der, err := x509.CreateCertificate(rand.Reader, foreign, intermediate.Leaf, foreign.PublicKey, intermediate.PrivateKey)
	testkit.Must(t, err)
	indirect, err := x509.ParseCertificate(der)
	testkit.Must(t, err)
	forServers := s.ca.Sign(x509.Certificate{Subject: foreign.Subject, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}})

	node := s.join("billing", setups["mounted, optional"], mpreg.Config{})
	_, err = node.ClientFor(verifiedByHost(t, indirect, intermediate.Leaf))
	testkit.Must(t, err)
	for name, certificate := range map[string]*x509.Certificate{"foreign": foreign, "incomplete": indirect, "for servers": forServers.Leaf} {
		r := verifiedByHost(t, certificate)
		if _, err := node.ClientFor(r); !errors.Is(err, mpreg.Unauthenticated) {
			t.Errorf("%s: got %v, want unauthenticated", name, err)
		}
		if len(r.TLS.PeerCertificates) == 0 || len(r.TLS.VerifiedChains) == 0 {
			t.Errorf("%s: the node has changed the host's connection state", name)
		}
	}
	withoutTLS := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost/", http.NoBody)
	if _, err := node.ClientFor(withoutTLS); !errors.Is(err, mpreg.Unauthenticated) {
		t.Errorf("without TLS: got %v, want unauthenticated", err)
	}

	for name, how := range map[string]setup{"own port with a CA file": {files: true}, "mounted without CAs": {mounted: true}} {
		if _, err := s.start("billing", how, mpreg.Config{}).ClientFor(verifiedByHost(t, foreign)); !errors.Is(err, mpreg.Unauthenticated) {
			t.Errorf("%s: got %v, want unauthenticated", name, err)
		}
	}
}

func TestHandlerVerifiesItsCallerOnce(t *testing.T) {
	s := newSite(t)
	var logins atomic.Int64
	node := nodetest.Serve(t, mpreg.Config{StrictSecurity: true}, mpreg.WithMount("wss://localhost"), mpreg.WithLogger(testkit.Quiet),
		mpreg.WithClientCAs(s.ca.Trusted().RootCAs),
		mpreg.WithAuthenticator(func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
			logins.Add(1)
			if name := c.TLS.PeerCertificates[0].Subject.CommonName; name != "ops" {
				return mpreg.Identity{}, errors.New("private detail")
			}
			return mpreg.Identity{Name: "ops"}, nil
		}))
	node.Handle("GET /who", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, err := node.ClientFor(r)
		testkit.Must(t, err)
	}))
	get := func(holder string) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		node.HTTP().ServeHTTP(w, verifiedByHost(t, s.tlsOf(s.ca, holder).Certificates[0].Leaf))
		return w
	}
	if w := get("ops"); w.Code != http.StatusOK || logins.Load() != 1 {
		t.Errorf("got the status %d after %d logins, want 200 after one", w.Code, logins.Load())
	}
	if body := get("stranger").Body.String(); !strings.Contains(body, "identifies no known caller") || strings.Contains(body, "private") {
		t.Errorf("got %q, want a rejection without the authenticator's text", body)
	}
}

// A node whose authenticator rejects the node's own certificate accepts the nodes that it dials unchecked. An invalid SPIFFE ID
// must not lead there.
func TestOwnInvalidSVIDExcusesNoDialedNode(t *testing.T) {
	const pattern = "spiffe://example.org/nodes/*"
	for _, byFile := range []bool{true, false} {
		s := newSite(t)
		testkit.Must(t, os.WriteFile(s.rules, []byte("caller = [{ name = 'nodes', node = true, certificate = '"+pattern+"' }]"), 0o600))
		file, err := access.Open(s.rules)
		testkit.Must(t, err)
		opts := file.Options(testkit.Quiet)
		if !byFile {
			opts = []mpreg.ServerOption{mpreg.WithAuthenticator(mpreg.AnyOf(access.Certificate(pattern, mpreg.Identity{Node: true})))}
		}
		stranger := mpreg.Config{TLSClientCA: s.ca.File}
		stranger.TLSCert, stranger.TLSKey = s.ca.Issue("stranger")
		seed := nodetest.Serve(t, stranger, mpreg.WithLogger(testkit.Quiet))

		own := s.ca.Sign(x509.Certificate{URIs: []*url.URL{{Scheme: "spiffe", Host: "example.org", Path: "/nodes/a"}, {Scheme: "urn", Opaque: "a"}}})
		key, err := x509.MarshalPKCS8PrivateKey(own.PrivateKey)
		testkit.Must(t, err)
		both := filepath.Join(t.TempDir(), "own.pem")
		testkit.Must(t, os.WriteFile(both, append(
			pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: own.Leaf.Raw}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...), 0o600))
		nodetest.Serve(t, mpreg.Config{Peers: []string{seed.URL()}, TLSCert: both, TLSKey: both, TLSCA: s.ca.File, TLSClientCA: s.ca.File},
			append(opts, mpreg.WithLogger(s.log.Logger()))...)
		s.log.Await(t, "credentials of a dialed node rejected")
	}
}
