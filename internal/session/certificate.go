package session

import (
	"context"
	"crypto/tls"
	"net/http"

	"github.com/mpreg/mpreg/internal/hook"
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
// server that accepted the connection; see [config.ServerOptions.VerifyClient]. A node without CAs leaves that to
// [Manager.logIn].
func (m *Manager) withOwnVerification(r *http.Request) *http.Request {
	if r.TLS == nil || !m.node.Options.JudgesCertificates() {
		return r
	}
	if m.node.Options.ClientCAs == nil && r.Context().Value(ownPortKey{m}) != nil {
		return r // the handshake has used the node's CAs
	}
	copied := *r
	copied.TLS = m.node.Options.VerifyClient(r.TLS, m.node.Log)
	return &copied
}

// logIn calls the authenticator. On a node without CAs, a certificate that only the application's server has verified
// identifies nobody, so the identity comes from a call without it. But the application's authenticator may use certificates
// to turn callers away, as for a revoked device, so it must also accept the caller with that certificate.
func (m *Manager) logIn(ctx context.Context, c hook.Credentials) (hook.Identity, hook.Login, error) {
	o := &m.node.Options
	if hasVerifiedCertificate(c.TLS) && !o.JudgesCertificates() {
		if !o.AuthenticatesByAccessFile() {
			if _, _, err := o.LogIn(ctx, c); err != nil {
				return hook.Identity{}, nil, err
			}
		}
		c.TLS = o.VerifyClient(c.TLS, m.node.Log)
	}
	return o.LogIn(ctx, c)
}
