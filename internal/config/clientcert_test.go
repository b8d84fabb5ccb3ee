package config_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
	"testing"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/testkit"
)

// Anyone can present a certificate. Only its verified chains show who the caller is.
func TestConnectionsThatLackTheRequiredCert(t *testing.T) {
	chain := []*x509.Certificate{{}}
	connections := map[string]*tls.ConnectionState{
		"plaintext":  nil,
		"anonymous":  {},
		"unverified": {PeerCertificates: chain},
		"verified":   {PeerCertificates: chain, VerifiedChains: [][]*x509.Certificate{chain}},
	}
	for auth, lacking := range map[tls.ClientAuthType][]string{
		tls.NoClientCert:               nil,
		tls.RequestClientCert:          nil,
		tls.VerifyClientCertIfGiven:    nil,
		tls.RequireAnyClientCert:       {"plaintext", "anonymous"},
		tls.RequireAndVerifyClientCert: {"plaintext", "anonymous", "unverified"},
	} {
		var options config.ServerOptions
		config.WithTLS(&tls.Config{ClientAuth: auth})(&options.CommonOptions)
		for name, state := range connections {
			if got, want := options.LacksRequiredCert(state), slices.Contains(lacking, name); got != want {
				t.Errorf("%v: LacksRequiredCert(%s) = %t, want %t", auth, name, got, want)
			}
		}
		if got, want := options.AuthenticatesCallers(), auth == tls.RequireAndVerifyClientCert; got != want {
			t.Errorf("%v: AuthenticatesCallers = %t, want %t", auth, got, want)
		}
	}
}

func TestWhichCertificateOfAnotherServerCounts(t *testing.T) {
	ours, partner := testkit.NewCA(t), testkit.NewCA(t)
	cas := ours.Trusted().RootCAs
	verifiedBy := func(ca *testkit.CA, name string) *tls.ConnectionState {
		leaf := ca.Sign(x509.Certificate{DNSNames: []string{name}}).Leaf
		chains, err := leaf.Verify(x509.VerifyOptions{Roots: ca.Trusted().RootCAs})
		testkit.Must(t, err)
		return &tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}, VerifiedChains: chains}
	}
	states := map[string]*tls.ConnectionState{"ann": verifiedBy(ours, "ann"), "bob": verifiedBy(ours, "bob"), "partner": verifiedBy(partner, "ann")}
	onlyAnn := func(raw [][]byte, _ [][]*x509.Certificate) error {
		if !slices.Equal(raw[0], states["ann"].PeerCertificates[0].Raw) {
			return errors.New("not ann")
		}
		return nil
	}
	nobody := func(tls.ConnectionState) error { return errors.New("no") }
	const verify = tls.RequireAndVerifyClientCert
	for name, c := range map[string]struct {
		config *tls.Config
		cas    *x509.CertPool
		want   []string
	}{
		"no CAs":               {config: new(tls.Config)},
		"CAs":                  {config: &tls.Config{ClientAuth: verify, ClientCAs: cas}, want: []string{"ann", "bob"}},
		"CAs and a callback":   {config: &tls.Config{ClientAuth: verify, ClientCAs: cas, VerifyPeerCertificate: onlyAnn}, want: []string{"ann"}},
		"only a callback":      {config: &tls.Config{ClientAuth: tls.RequireAnyClientCert, VerifyPeerCertificate: onlyAnn}, want: []string{"ann"}},
		"connection callback":  {config: &tls.Config{ClientAuth: verify, ClientCAs: cas, VerifyConnection: nobody}},
		"callback for dialing": {config: &tls.Config{VerifyConnection: nobody}, cas: cas, want: []string{"ann", "bob"}},
		"WithClientCAs":        {config: &tls.Config{ClientAuth: verify, ClientCAs: partner.Trusted().RootCAs}, cas: cas, want: []string{"ann", "bob"}},
	} {
		options := config.ServerOptions{ClientCAs: c.cas}
		config.WithTLS(c.config)(&options.CommonOptions)
		for holder, state := range states {
			got := options.VerifyClient(state, testkit.Quiet)
			if kept := len(got.PeerCertificates)+len(got.VerifiedChains) > 0; kept != slices.Contains(c.want, holder) {
				t.Errorf("%s: the certificate of %s is kept: %t", name, holder, kept)
			}
		}
	}
}

func TestCallbackAuthenticatesOnlyIfCertificatesAreRequired(t *testing.T) {
	for auth, want := range map[tls.ClientAuthType]bool{tls.NoClientCert: false, tls.RequestClientCert: false, tls.RequireAnyClientCert: true} {
		var options config.ServerOptions
		config.WithTLS(&tls.Config{ClientAuth: auth, VerifyConnection: func(tls.ConnectionState) error { return nil }})(&options.CommonOptions)
		if got := options.AuthenticatesCallers(); got != want {
			t.Errorf("%v: AuthenticatesCallers = %t, want %t", auth, got, want)
		}
	}
}

func TestOnlyTokenFuncExcludesAuthenticator(t *testing.T) {
	var options config.ServerOptions
	config.WithTokenFunc(func(context.Context) (string, error) { return "token", nil })(&options.CommonOptions)
	alone := options.AcceptsOnlyTokenFunc()
	options.SetAuthenticator("WithAuthenticator", func(context.Context, hook.Credentials) (hook.Identity, error) { return hook.Identity{}, nil })
	if with := options.AcceptsOnlyTokenFunc(); !alone || with {
		t.Errorf("AcceptsOnlyTokenFunc = %t alone and %t with an authenticator, whose nodes must be checked again", alone, with)
	}
}
