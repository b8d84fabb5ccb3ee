package mpreg_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/access"
	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// The application's server may trust more CAs than the node, or request certificates without verifying them. Its callers can
// then present any name, so no setting may treat such a certificate as a credential.
func TestUnverifiedCertificateIsNoCredential(t *testing.T) {
	ca := testkit.NewCA(t)
	cert, key := ca.Issue("node")
	pair, err := tls.LoadX509KeyPair(cert, key)
	testkit.Must(t, err)
	mutual := mpreg.WithTLS(&tls.Config{
		Certificates: []tls.Certificate{pair}, ClientCAs: ca.Trusted().RootCAs, ClientAuth: tls.RequireAndVerifyClientCert,
	})
	name := filepath.Join(t.TempDir(), "access.toml")
	testkit.Must(t, os.WriteFile(name, []byte("[[caller]]\nname = 'ann'\ncertificate = 'ann.example.com'\ncall = ['*']\n"), 0o600))
	file, err := access.Open(name)
	testkit.Must(t, err)

	request := func(issuer *testkit.CA, token string) *http.Request {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "https://localhost/call/ping", http.NoBody)
		r.Header = config.AuthHeader(token)
		r.TLS.PeerCertificates = []*x509.Certificate{issuer.Sign(x509.Certificate{DNSNames: []string{"ann.example.com"}}).Leaf}
		r.TLS.VerifiedChains = [][]*x509.Certificate{r.TLS.PeerCertificates}
		return r
	}
	byCertificate := mpreg.WithAuthenticator(access.Certificate("ann.example.com", mpreg.Identity{Name: "ann"}))
	partner := testkit.NewCA(t)
	for name, c := range map[string]struct {
		config  mpreg.Config
		options []mpreg.ServerOption
		noCAs   bool
	}{
		"mutual WithTLS":                 {options: []mpreg.ServerOption{mutual}},
		"Config.TLSClientCA":             {config: mpreg.Config{TLSCert: cert, TLSKey: key, TLSClientCA: ca.File}},
		"access.Certificate":             {options: []mpreg.ServerOption{mutual, byCertificate}},
		"access file":                    {options: append(file.Options(testkit.Quiet), mutual)},
		"access.Certificate without CAs": {options: []mpreg.ServerOption{byCertificate}, noCAs: true},
		"access file without CAs":        {options: file.Options(testkit.Quiet), noCAs: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := nodetest.Serve(t, c.config, c.options...)
			s.MustRegister("ping", func() {})
			if _, err := s.ClientFor(request(ca, "")); (err != nil) != c.noCAs {
				t.Errorf("ClientFor with a certificate of the cluster's CA: %v", err)
			}
			for _, token := range []string{"", "invalid"} { // only a request with a token gets as far as the authenticator
				_, err := s.ClientFor(request(partner, token))
				testkit.WantError(t, "ClientFor with the token "+token, err, mpreg.Unauthenticated, mpreg.ExecutedNo)
				w := httptest.NewRecorder()
				s.HTTP().ServeHTTP(w, request(partner, token))
				if w.Code != http.StatusUnauthorized {
					t.Errorf("Server.HTTP with the token %q: got status %d, want 401", token, w.Code)
				}
			}
		})
	}
}

// A node has no CAs, and its authenticator reads the certificates that the application's server has verified.
func TestHostCertificateOnlyRestricts(t *testing.T) {
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithAuthenticator(func(_ context.Context, c mpreg.Credentials) (mpreg.Identity, error) {
		switch {
		case len(c.TLS.VerifiedChains) == 0:
			return mpreg.Identity{Name: c.Token}, nil
		case c.TLS.VerifiedChains[0][0].DNSNames[0] == "revoked":
			return mpreg.Identity{}, errors.New("revoked device")
		}
		return mpreg.Identity{Name: "admin"}, nil
	}))
	s.MustRegister("caller", func(ctx context.Context) string { return mpreg.InfoFromContext(ctx).Identity.Name })
	for _, c := range []struct{ device, token, want string }{{"laptop", "ann", "ann"}, {"revoked", "ann", ""}, {"laptop", "", ""}} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "https://localhost/", http.NoBody)
		r.Header = config.AuthHeader(c.token)
		r.TLS.PeerCertificates = []*x509.Certificate{{DNSNames: []string{c.device}}}
		r.TLS.VerifiedChains = [][]*x509.Certificate{r.TLS.PeerCertificates}
		client, err := s.ClientFor(r)
		if c.want == "" {
			testkit.WantError(t, c.device, err, mpreg.Unauthenticated, mpreg.ExecutedNo)
			continue
		}
		testkit.Must(t, err)
		if got, err := mpreg.Call[string](t.Context(), client, "caller"); got != c.want {
			t.Errorf("%+v: the caller is %q, %v", c, got, err)
		}
	}
}

// WithClientCAs also serves a node whose own port has no TLS, because its handlers and its gateway may have.
func TestClientCAsForHandlersOnly(t *testing.T) {
	ca := testkit.NewCA(t)
	s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithClientCAs(ca.Trusted().RootCAs),
		mpreg.WithAuthenticator(access.Certificate("ann.example.com", mpreg.Identity{Name: "ann"})))
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "https://localhost/", http.NoBody)
	r.TLS.PeerCertificates = []*x509.Certificate{ca.Sign(x509.Certificate{DNSNames: []string{"ann.example.com"}}).Leaf}
	clientFor(t, s, r)
}
