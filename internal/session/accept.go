package session

import (
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/logging"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Accept opens a link. If there is a door, only tokens that it knows count, and no authenticator is asked.
func (n *Manager) Accept(w http.ResponseWriter, r *http.Request, door TokenLookup) {
	full := func(err *rpcerr.Error) {
		n.node.ReportRejection(r.Context(), hook.Event{Peer: r.RemoteAddr}, "", err)
		http.Error(w, err.Message, http.StatusServiceUnavailable)
	}
	session, err := n.OpenSession(false)
	if err != nil {
		full(err)
		return
	}
	defer n.CloseSession(session)
	session.Door = door
	if n.node.Options.Authenticate != nil {
		session.Shown = CredentialsOf(r)
	}
	found, refusal := session.Identify(r)
	if refusal != nil {
		http.Error(w, refusal.Message, unidentified(refusal))
		return
	}
	session.Principal = found
	if e := n.CheckOrigin(r); e != nil {
		http.Error(w, e.Message, http.StatusForbidden)
		return
	}
	r, ok := withoutToken(r)
	if !ok {
		http.Error(w, "offer another subprotocol beside the one with the token, such as mpreg", http.StatusBadRequest)
		return
	}
	if session.Principal == nil {
		if err := n.AdmitUnauthenticated(session); err != nil {
			full(err)
			return
		}
	}
	l, dialErr := link.Accept(w, r, session.LinkConfig(), func(*http.Request) bool { return true })
	if dialErr != nil {
		n.node.Log.Debug("handshake failed", "peer", r.RemoteAddr, "err", dialErr)
		return
	}
	session.Attach(l)
	_ = session.Serve() // the link knows why it ended
}

// withoutToken returns a handshake without the subprotocol that has the token. Otherwise the node
// might choose it, and so repeat the token in its answer and in logs. ok is false if no subprotocol is
// left: a browser ends a link for which none is chosen.
func withoutToken(r *http.Request) (rest *http.Request, ok bool) {
	offered := websocket.Subprotocols(r)
	others := slices.DeleteFunc(slices.Clone(offered), func(name string) bool { return strings.HasPrefix(name, wire.LoginSubprotocol) })
	if len(others) == len(offered) {
		return r, true
	}
	rest = r.Clone(r.Context())
	rest.Header.Set("Sec-Websocket-Protocol", strings.Join(others, ", "))
	return rest, len(others) > 0
}

// unidentified returns the HTTP status for a refusal of identify.
func unidentified(refusal *rpcerr.Error) int {
	if errors.Is(refusal, rpcerr.Internal) {
		return http.StatusInternalServerError
	}
	return http.StatusUnauthorized
}

// Authenticate returns what the node grants the sender of a request, if that may see more than the
// node's health. If not, it returns why, and the HTTP status that says so.
func (n *Manager) Authenticate(r *http.Request) (caller *hook.Identity, status int, refusal *rpcerr.Error) {
	if !n.node.Configured() {
		return nil, http.StatusServiceUnavailable, rpcerr.ErrNotServing
	}
	if e := n.CheckOrigin(r); e != nil {
		return nil, http.StatusForbidden, e
	}
	by, refusal := n.Identify(r)
	switch {
	case refusal != nil:
		return nil, unidentified(refusal), refusal
	case by == nil:
		return nil, http.StatusUnauthorized, rpcerr.New(rpcerr.Unauthenticated, rpcerr.ExecutedNo, "this node asks for a token: send it in the Authorization header")
	case n.node.Options.Authenticate == nil && !n.node.Config.AllowsHost(r.Host, n.ownURLs()):
		return nil, http.StatusMisdirectedRequest, rpcerr.New(rpcerr.PermissionDenied, rpcerr.ExecutedNo,
			"this node does not know %s as a name of its own: %s or %s can have it, or ask by IP address",
			logging.Truncate(r.Host), config.EnvVar("AdvertisedURLs"), config.EnvVar("AllowedOrigins"))
	}
	return &by.Identity, http.StatusOK, nil
}

// CheckOrigin keeps foreign web pages from using a visitor's access to the node.
// Programs that are no browser send no origin.
func (n *Manager) CheckOrigin(r *http.Request) *rpcerr.Error {
	text := r.Header.Get("Origin")
	if n.node.Config.AllowsOrigin(text, r.Host, n.ownURLs()) {
		return nil
	}
	level := slog.LevelDebug
	if n.namesOrigin(text, r.RemoteAddr) {
		level = slog.LevelWarn
	}
	n.node.Log.Log(r.Context(), level, config.OriginHint(text), "peer", r.RemoteAddr, "origin", logging.Truncate(text))
	e := rpcerr.New(rpcerr.PermissionDenied, rpcerr.ExecutedNo, "%s", config.OriginHint(text))
	n.node.ReportRejection(r.Context(), hook.Event{Peer: r.RemoteAddr}, "origin", e)
	return e
}

// maxOrigins is how many refused origins the log names in an hour for each address that
// they come from. An operator can forget some of them in the settings, but a stranger
// could send any number.
const maxOrigins = 3

// namesOrigin reports whether the log should name a refused origin: once an hour.
func (n *Manager) namesOrigin(text, addr string) bool {
	if !n.node.LogThrottle.AllowUntrusted("origin " + text) {
		return false
	}
	return n.node.LogThrottle.AllowUntrustedN("origin of "+logging.HostOf(addr), maxOrigins)
}

func (n *Manager) ownURLs() []string { return append(n.node.AdvertisedURLs(), n.node.Options.MountURL) }
