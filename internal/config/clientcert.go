package config

import (
	"crypto/tls"
	"crypto/x509"
	"log/slog"
)

// This file decides which client certificates a node requires, and which it believes.

// staticConfig returns the configuration of [WithTLS], or an empty one. It must not be modified.
func (o *ServerOptions) staticConfig() *tls.Config {
	if static, ok := o.tls.(staticTLS); ok {
		return static.config
	}
	return noTLS
}

var noTLS = new(tls.Config)

// hasCallback reports whether application code in c judges the certificates of peers.
func hasCallback(c *tls.Config) bool {
	return c.VerifyPeerCertificate != nil || c.VerifyConnection != nil
}

// verifiesClientCerts reports whether every caller needs a certificate that a CA or a callback vouches for.
func (o *ServerOptions) verifiesClientCerts() bool {
	c := o.staticConfig()
	return o.RequireClientCert || c.ClientAuth == tls.RequireAndVerifyClientCert || c.ClientAuth == tls.RequireAnyClientCert && hasCallback(c)
}

// CertificateSuffices reports whether a verified certificate can identify a caller or a node that has no token.
func (o *ServerOptions) CertificateSuffices() bool { return o.RequireClientCert || o.ClientCAs != nil }

// JudgesCertificates reports whether the node has CAs for client certificates, or requests them for its own code.
func (o *ServerOptions) JudgesCertificates() bool {
	return o.CertificateSuffices() || o.staticConfig().ClientAuth != tls.NoClientCert
}

// LacksRequiredCert reports whether a peer must be rejected for its lack of a client certificate. state is nil for a
// connection without TLS.
func (o *ServerOptions) LacksRequiredCert(state *tls.ConnectionState) bool {
	switch auth := o.staticConfig().ClientAuth; {
	case o.RequireClientCert, auth == tls.RequireAndVerifyClientCert:
		return state == nil || len(state.VerifiedChains) == 0
	case auth == tls.RequireAnyClientCert: // a callback verifies the certificate, which leaves no chains
		return state == nil || len(state.PeerCertificates) == 0
	}
	return false
}

// VerifyClient returns a copy of state as it would be if the peer had dialed the node's own port. Another server's
// verification is not enough, because it may trust other CAs too, even public ones. A certificate that the node would not
// request or accept is removed, so that no authenticator can rely on it. Any chains in state must be verified for clients.
func (o *ServerOptions) VerifyClient(state *tls.ConnectionState, log *slog.Logger) *tls.ConnectionState {
	own := *state
	own.PeerCertificates, own.VerifiedChains = nil, nil
	chain, listener := state.PeerCertificates, o.HandshakeTLS(log)
	if len(chain) == 0 || !o.JudgesCertificates() {
		return &own
	}
	accepted := own
	accepted.PeerCertificates = chain
	var err error
	switch {
	case o.ClientCAs != nil:
		accepted.VerifiedChains, err = verifyChain(state, o.ClientCAs)
	case listener.ClientAuth >= tls.VerifyClientCertIfGiven:
		accepted.VerifiedChains, err = verifyChain(state, listener.ClientCAs)
	}
	if err == nil && listener.ClientAuth != tls.NoClientCert { // otherwise the callbacks are only for dialing
		err = runCallbacks(listener, &accepted)
	}
	if err != nil {
		return &own
	}
	return &accepted
}

// verifyChain returns the chains from the peer's certificate to one of cas.
func verifyChain(state *tls.ConnectionState, cas *x509.CertPool) ([][]*x509.Certificate, error) {
	o := x509.VerifyOptions{Roots: cas, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	// This runs for each request. If the server's root is one of cas, no signature needs to be checked again.
	for _, chain := range state.VerifiedChains {
		if _, err := chain[len(chain)-1].Verify(o); err == nil {
			return [][]*x509.Certificate{chain}, nil
		}
	}
	for _, certificate := range state.PeerCertificates[1:] {
		o.Intermediates.AddCert(certificate)
	}
	return state.PeerCertificates[0].Verify(o)
}

// runCallbacks asks the application's code in c about a peer, as a handshake does.
func runCallbacks(c *tls.Config, state *tls.ConnectionState) error {
	if c.VerifyPeerCertificate != nil {
		var raw [][]byte
		for _, certificate := range state.PeerCertificates {
			raw = append(raw, certificate.Raw)
		}
		if err := c.VerifyPeerCertificate(raw, state.VerifiedChains); err != nil {
			return err
		}
	}
	if c.VerifyConnection != nil {
		return c.VerifyConnection(*state)
	}
	return nil
}
