package session

import (
	"context"
	"crypto/tls"
	"net/http"
)

// hasVerifiedCertificate reports whether the peer has presented a certificate from a trusted CA. state may be nil.
func hasVerifiedCertificate(state *tls.ConnectionState) bool {
	return state != nil && len(state.VerifiedChains) > 0
}

// ownPortKey marks the context of a request on a node's own port. It includes the manager, because another node in the
// process has its own CAs.
type ownPortKey struct{ manager *Manager }

// OnOwnPort returns a context for the requests that the node's own server accepts.
func (m *Manager) OnOwnPort(ctx context.Context) context.Context {
	return context.WithValue(ctx, ownPortKey{m}, true)
}

// withOwnVerification returns r, or a copy in which the node's verification of the client certificate replaces that of the
// server that accepted the connection; see [config.ServerOptions.VerifyClient].
func (m *Manager) withOwnVerification(r *http.Request) *http.Request {
	if r.TLS == nil || len(r.TLS.PeerCertificates) == 0 && len(r.TLS.VerifiedChains) == 0 {
		return r
	}
	if m.node.Options.ClientCAs == nil && r.Context().Value(ownPortKey{m}) != nil {
		return r // the handshake has used the node's CAs
	}
	copied := *r
	copied.TLS = m.node.Options.VerifyClient(r.TLS, m.node.Log)
	return &copied
}
