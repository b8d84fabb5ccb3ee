package session

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/logging"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// A node requires of a node that it dials the credentials which that one would need to dial it: the token in its HELLO,
// and its server certificate in place of a client certificate. The link then expires like an incoming one.

// anonymousToken stands for the token of a dialed node that has none. An operator who adds authentication to a running
// cluster accepts it until all nodes have restarted.
const anonymousToken = "anonymous"

var (
	errNoCertificate = errors.New("no certificate from a CA that is trusted for clients")
	errAnonymous     = errors.New("a node with strict security does not accept the token \"anonymous\"")
	errNoToken       = errors.New("no token")
	errNotNode       = errors.New("the credentials do not allow joining as a node")
)

// isProtected reports whether joining takes credentials.
func (m *Manager) isProtected() bool {
	return m.node.Options.AuthenticatesCallers() || m.node.Options.HasToken()
}

// identifyDialed returns the principal of the dialed node that sent h.
func (s *session) identifyDialed(ctx context.Context, h *wire.Hello) (*principal, *rpcerr.Error) {
	m, o := s.manager, &s.node.Options
	// With only a token of its own, this node has nothing to revoke. The peer has shown that it knows that token.
	onlyToken := o.Authenticate == nil && !o.VerifiesClientCerts()
	if !m.isProtected() || (onlyToken && h.Protected) {
		return dialedNode, nil
	}
	strict := s.node.Config.StrictSecurity
	isOlder := !h.Supports(wire.FeatureMutual)
	if isOlder && !strict {
		s.logUnchecked(h, "it runs an older release")
		return dialedNode, nil
	}
	p, err := m.identifyNode(ctx, s.asCaller(h.Auth, s.link.ServerTLS()))
	switch {
	case err == nil:
		m.recognizesNodes.Store(true)
		return p, nil
	case errors.Is(err, hook.ErrCannotVerify), ctx.Err() != nil:
		return nil, rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "cannot verify the credentials of node %q now", h.Name)
	case isOlder:
		err = fmt.Errorf("%w; its release presents no token when it is dialed, so upgrade it", err)
	case strict: // allows no exception
	case !onlyToken && (h.Protected || !s.presentsCredentials()) && s.cannotRecognizeNodes(ctx, err):
		if p := m.unrecognizedNode(); p != nil {
			s.logUnchecked(h, "this node does not recognize the credentials of nodes that it dials")
			return p, nil
		}
	}
	if m.isNewRejection(s.link.RemoteAddr(), err) {
		s.log.Warn("credentials of a dialed node rejected (logged at most once an hour)",
			"peer_name", h.Name, "peer_id", h.Node, "err", logging.TruncateTo(err.Error(), maxRejectionBytes))
	}
	return nil, rpcerr.New(rpcerr.Unauthenticated, rpcerr.ExecutedNo,
		"node %q has dialed node %q, but does not accept its credentials for joining", s.node.Name(), h.Name)
}

// identifyNode returns the principal of a node that connects with c, or why it may not join.
func (m *Manager) identifyNode(ctx context.Context, c hook.Credentials) (*principal, error) {
	o := &m.node.Options
	if o.VerifiesClientCerts() && (c.TLS == nil || len(c.TLS.VerifiedChains) == 0) {
		return nil, errNoCertificate
	}
	var p *principal
	err := errNoToken
	switch {
	case o.Authenticate == nil:
		p = m.defaultPrincipal(c.Token)
	case c.Token != "" || o.RequireClientCert:
		p, err = m.tryVerify(ctx, c)
	}
	if p == nil && c.Token == "" {
		c.Token = anonymousToken
		p, _ = m.tryVerify(ctx, c)
	}
	switch {
	case p == nil:
		return nil, err
	case !p.node:
		return nil, errNotNode
	}
	return p, nil
}

// presentsCredentials reports whether this node has shown the dialed one anything that it could have checked.
func (s *session) presentsCredentials() bool { return s.node.Options.HasToken() || s.ownTLS() != nil }

// cannotRecognizeNodes reports whether err, the rejection of a dialed node, says nothing about that node. An authenticator
// may rely on what only an incoming connection has, such as the headers of a proxy, and then rejects this node's own
// credentials too. A token file always has the node's own token, but need not have the others if they never dial it.
// One success settles the question.
func (s *session) cannotRecognizeNodes(ctx context.Context, err error) bool {
	m, node := s.manager, s.node
	if m.recognizesNodes.Load() {
		return false
	}
	if node.Config.Unreachable && errors.Is(err, config.ErrUnknownToken) {
		return true
	}
	_, err = m.identifyNode(ctx, s.asCaller(node.Options.Token(node.Log), s.ownTLS()))
	if err == nil {
		m.recognizesNodes.Store(true)
	}
	return err != nil && !errors.Is(err, hook.ErrCannotVerify) && ctx.Err() == nil
}

// unrecognizedNode returns the principal of a dialed node that the authenticator cannot check, or nil once that has
// shown that it can.
func (m *Manager) unrecognizedNode() *principal {
	if m.recognizesNodes.Load() {
		return nil
	}
	return &principal{node: true, unrecognized: true, recheckAt: time.Now().Add(config.TokenRecheck)}
}

func (s *session) logUnchecked(h *wire.Hello, reason string) {
	if s.node.LogThrottle.Allow("unchecked " + reason) {
		s.log.Info("credentials of a dialed node cannot be checked (logged at most once an hour)",
			"peer_name", h.Name, "peer_id", h.Node, "err", reason)
	}
}

// ownTLS returns the state that a node which dials this one would see, or nil if this node has no certificate for that.
func (s *session) ownTLS() *tls.ConnectionState {
	own := s.node.Options.HandshakeTLS(s.node.Log).Certificates
	if len(own) == 0 || s.node.Options.Mounted {
		return nil
	}
	chain, err := x509.ParseCertificates(bytes.Join(own[0].Certificate, nil))
	if err != nil {
		return nil
	}
	return &tls.ConnectionState{HandshakeComplete: true, PeerCertificates: chain}
}

// asCaller returns the credentials that a node would have as a caller. server is its TLS state as a server, or nil.
func (s *session) asCaller(token string, server *tls.ConnectionState) hook.Credentials {
	c := hook.Credentials{Token: token, RemoteAddr: s.link.RemoteAddr(), Headers: &http.Header{}}
	if token != "" {
		c.Headers.Set("Authorization", "Bearer "+token)
	}
	if server == nil {
		return c
	}
	c.TLS = server
	chain, listener := server.PeerCertificates, s.node.Options.HandshakeTLS(s.node.Log)
	server.PeerCertificates, server.VerifiedChains = nil, nil // the CAs for servers may be public ones
	if listener.ClientAuth == tls.NoClientCert || len(chain) == 0 {
		return c
	}
	if listener.ClientAuth >= tls.VerifyClientCertIfGiven {
		o := x509.VerifyOptions{Roots: listener.ClientCAs, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}}
		for _, certificate := range chain[1:] {
			o.Intermediates.AddCert(certificate)
		}
		verified, err := chain[0].Verify(o)
		if err != nil {
			return c
		}
		server.VerifiedChains = verified
	}
	server.PeerCertificates = chain
	return c
}
