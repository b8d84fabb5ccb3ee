package session

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
)

// This file decides which client certificates count as verified.

// A CertificateRule decides when a verified client certificate can identify a caller that sends no token.
type CertificateRule uint8

const (
	// IfConfigured accepts a certificate alone only if the node has client CAs. The node's own routes use this
	// rule, because authenticators there expect an empty token in no other case.
	IfConfigured CertificateRule = iota
	// IfVerified also accepts a certificate that the application's server has verified.
	IfVerified
)

// hasVerifiedCertificate reports whether the peer has presented a certificate from a trusted CA. state may be nil.
func hasVerifiedCertificate(state *tls.ConnectionState) bool {
	return state != nil && len(state.VerifiedChains) > 0
}

// withOwnVerification returns r, or a copy in which the node's verification of the client certificate replaces that of the
// server that accepted the connection; see [config.ServerOptions.OwnClientCAs].
func (m *Manager) withOwnVerification(r *http.Request) *http.Request {
	cas := m.node.Options.OwnClientCAs(m.node.Log)
	if cas == nil || r.TLS == nil {
		return r
	}
	copied := *r
	copied.TLS = new(*r.TLS)
	verifyAsClient(copied.TLS, cas)
	return &copied
}

// verifyAsClient sets the verified chains of state for a client certificate from one of cas. It removes any other certificate,
// so that no authenticator can rely on it.
func verifyAsClient(state *tls.ConnectionState, cas *x509.CertPool) {
	chain := state.PeerCertificates
	state.PeerCertificates, state.VerifiedChains = nil, nil
	if len(chain) == 0 {
		return
	}
	o := x509.VerifyOptions{Roots: cas, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
	for _, certificate := range chain[1:] {
		o.Intermediates.AddCert(certificate)
	}
	if verified, err := chain[0].Verify(o); err == nil {
		state.PeerCertificates, state.VerifiedChains = chain, verified
	}
}
