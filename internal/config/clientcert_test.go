package config_test

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
	"testing"

	"github.com/mpreg/mpreg/internal/config"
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
