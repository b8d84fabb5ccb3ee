package session

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg/internal/gofunc"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/logging"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Principal is what a node grants the other end of a link. It does not change: if another token
// comes, the link gets another standing.
type Principal struct {
	Identity     hook.Identity
	Shown        hook.Credentials // to which it belongs, if the identity expires
	Node         bool             // may join as a node, and is believed about the callers for which it calls
	MayOffer     bool             // may offer functions
	MayDelegate  bool             // may call for the callers of these functions
	DelegateOnly bool             // may make no other calls
	Locs         []string         // that these functions have besides their own
}

// Chosen is the standing of a node that this one has dialed. The URL is configured, or came
// from a node that is believed. So this node asks the other one for no token.
var Chosen = &Principal{Node: true}

// Unchecked returns the standing that belongs to a token if the node has no authenticator. If
// the node has a token itself, only its holders are believed. Clients and workers are welcome
// without it.
func (n *Manager) Unchecked(token string) *Principal {
	holder := n.node.Options.SharesToken(token)
	return &Principal{Node: holder, MayOffer: true, MayDelegate: holder}
}

// NotAllowed returns the error for an end of a link whose standing does not let it do something.
// right is the field of Identity that would.
func (n *Manager) NotAllowed(action, right string) *rpcerr.Error {
	if n.node.Options.Authenticate == nil {
		return rpcerr.New(rpcerr.Unauthenticated, rpcerr.ExecutedNo, "this node has a token and no authenticator, so only programs that show the same token may %s: give it to them by mpreg.WithToken", action)
	}
	return rpcerr.New(rpcerr.PermissionDenied, rpcerr.ExecutedNo, "the token does not let its holder %s: the authenticator has to set Identity.%s for it", action, right)
}

// Identify finds out the standing of the other end in a handshake. It is nil if the other end
// has shown no token yet, and has to send one in a message.
func (n *Manager) Identify(r *http.Request) (found *Principal, refusal *rpcerr.Error) {
	if n.node.Options.RequireClientCert && (r.TLS == nil || len(r.TLS.VerifiedChains) == 0) {
		refusal = rpcerr.New(rpcerr.Unauthenticated, rpcerr.ExecutedNo, "this node asks for a certificate of a CA that it knows")
		n.node.ReportRejection(r.Context(), hook.Event{Peer: r.RemoteAddr}, "", refusal)
		return nil, refusal
	}
	c := CredentialsOf(r)
	if n.node.Options.Authenticate == nil {
		return n.Unchecked(c.Token), nil
	}
	if c.Token == "" {
		if n.node.Options.RequireClientCert { // which may say enough
			found = n.Recognized(r.Context(), c)
		}
		return found, nil
	}
	return n.Authenticated(r.Context(), c)
}

// CredentialsOf returns what a handshake, or another HTTP request, shows.
func CredentialsOf(r *http.Request) hook.Credentials {
	headers := r.Header // a copy, because its address would keep all of r
	c := hook.Credentials{RemoteAddr: r.RemoteAddr, TLS: r.TLS, Headers: &headers}
	if scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		c.Token = token
	}
	for _, name := range websocket.Subprotocols(r) {
		if text, ok := strings.CutPrefix(name, wire.LoginSubprotocol); ok && c.Token == "" {
			c.Token, _ = url.PathUnescape(text)
		}
	}
	return c
}

// Authenticated asks the authenticator for the standing that belongs to credentials. A refusal
// goes to the other end, and says little; the log has the reason.
func (n *Manager) Authenticated(ctx context.Context, c hook.Credentials) (found *Principal, refusal *rpcerr.Error) {
	defer func() {
		if r := recover(); r != nil {
			p := gofunc.NewPanic(r)
			n.node.WarnThrottled(n.node.Log, c.RemoteAddr, "authenticator panicked: further panics for this host are not logged for an hour",
				"peer", c.RemoteAddr, "panic", logging.Truncate(fmt.Sprint(r)), "stack", string(p.Stack))
			refusal = rpcerr.New(rpcerr.Internal, rpcerr.ExecutedNo, "the node could not check the credentials; its log says why")
		}
	}()
	found, err := n.principalOf(ctx, c)
	if err != nil {
		logged := n.node.Log.DebugContext
		if n.node.LogThrottle.AllowUntrusted("credentials " + logging.HostOf(c.RemoteAddr) + " " + err.Error()) {
			logged = n.node.Log.WarnContext
		}
		logged(ctx, "credentials refused: further ones like these are not logged for an hour", "peer", c.RemoteAddr, "err", logging.Truncate(err.Error()))
		refusal = rpcerr.New(rpcerr.Unauthenticated, rpcerr.ExecutedNo, "the credentials were refused")
		n.node.ReportRejection(ctx, hook.Event{Peer: c.RemoteAddr}, "", refusal)
		return nil, refusal
	}
	return found, nil
}

// principalOf asks the authenticator.
func (n *Manager) principalOf(ctx context.Context, c hook.Credentials) (*Principal, error) {
	identity, err := n.node.Options.Authenticate(ctx, c)
	if err != nil {
		return nil, err
	}
	if !identity.Expires.IsZero() && !time.Now().Before(identity.Expires) {
		return nil, rpcerr.ErrTokenExpired
	}
	offers := identity.Node || identity.Worker
	return &Principal{Identity: identity, Shown: c, Node: identity.Node, MayOffer: offers, MayDelegate: offers}, nil
}

// Recognized is authenticated for credentials that need not be enough. It returns nil if they are not.
func (n *Manager) Recognized(ctx context.Context, c hook.Credentials) (found *Principal) {
	defer func() {
		if recover() != nil { // it will panic again, and be logged, when a token comes
			found = nil
		}
	}()
	found, _ = n.principalOf(ctx, c)
	return found
}
