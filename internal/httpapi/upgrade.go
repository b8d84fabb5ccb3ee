package httpapi

import (
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/endpoint"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/logging"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/session"
	"github.com/mpreg/mpreg/internal/wire"
)

// unidentified returns the HTTP status for a refusal of identify.
func unidentified(refusal *rpcerr.Error) int {
	if errors.Is(refusal, rpcerr.Internal) {
		return http.StatusInternalServerError
	}
	return http.StatusUnauthorized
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

// ServeHTTP implements mpreg.Server.ServeHTTP.
func (s *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !websocket.IsWebSocketUpgrade(r) {
		status := http.StatusBadRequest
		if r.ProtoMajor < 2 { // a field Upgrade would make a message of HTTP/2 malformed, and 426 demands one
			status = http.StatusUpgradeRequired
			w.Header().Set("Upgrade", "websocket")
		}
		http.Error(w, "this is an mpreg node: connect with a websocket", status)
		return
	}
	s.Accept(w, r, nil)
}

// Accept opens a link. If there is a door, only tokens that it knows count, and no authenticator is asked.
func (s *Handler) Accept(w http.ResponseWriter, r *http.Request, door session.TokenLookup) {
	full := func(err *rpcerr.Error) {
		s.Refused(r.Context(), hook.Event{Peer: r.RemoteAddr}, "", err)
		http.Error(w, err.Message, http.StatusServiceUnavailable)
	}
	session, err := s.OpenSession(false)
	if err != nil {
		full(err)
		return
	}
	defer s.CloseSession(session)
	session.Door = door
	if s.Options.Authenticate != nil {
		session.Shown = nodestate.CredentialsOf(r)
	}
	found, refusal := session.Identify(r)
	if refusal != nil {
		http.Error(w, refusal.Message, unidentified(refusal))
		return
	}
	session.Principal = found
	if !s.originAllowed(r) {
		http.Error(w, refusedOrigin(r.Header.Get("Origin")), http.StatusForbidden)
		return
	}
	r, ok := withoutToken(r)
	if !ok {
		http.Error(w, "offer another subprotocol beside the one with the token, such as mpreg", http.StatusBadRequest)
		return
	}
	if session.Principal == nil {
		if err := s.AdmitUnauthenticated(session); err != nil {
			full(err)
			return
		}
	}
	l, dialErr := link.Accept(w, r, session.LinkConfig(), func(*http.Request) bool { return true })
	if dialErr != nil {
		s.Log.Debug("handshake failed", "peer", r.RemoteAddr, "err", dialErr)
		return
	}
	session.Attach(l)
	_ = session.Serve() // the link knows why it ended
}

// originAllowed keeps foreign web pages from using a visitor's access to the node.
// Programs that are no browser send no origin.
func (s *Handler) originAllowed(r *http.Request) bool {
	text := r.Header.Get("Origin")
	if text == "" || slices.Contains(s.Config.AllowedOrigins, "*") {
		return true
	}
	page, _, ok := endpoint.PageOrigin(text)
	if ok && (s.ownOrigin(page, r.Host) || slices.ContainsFunc(s.Config.AllowedOrigins, func(allowed string) bool {
		o, ok := endpoint.ParseOrigin(allowed)
		return ok && o.Allows(page)
	})) {
		return true
	}
	level := slog.LevelDebug
	if s.namesOrigin(text, r.RemoteAddr) {
		level = slog.LevelWarn
	}
	s.Log.Log(r.Context(), level, refusedOrigin(text), "peer", r.RemoteAddr, "origin", logging.Truncate(text))
	s.Refused(r.Context(), hook.Event{Peer: r.RemoteAddr}, observe.ReasonOrigin, rpcerr.New(rpcerr.PermissionDenied, rpcerr.ExecutedNo, "%s", refusedOrigin(text)))
	return false
}

// maxOrigins is how many refused origins the log names in an hour for each address that
// they come from. An operator can forget some of them in the settings, but a stranger
// could send any number.
const maxOrigins = 3

// namesOrigin reports whether the log should name a refused origin: once an hour.
func (s *Handler) namesOrigin(text, addr string) bool {
	if !s.Logged.OnceOf("origin " + text) {
		return false
	}
	return s.Logged.FewOf("origin of "+logging.HostOf(addr), maxOrigins)
}

// refusedOrigin says which setting would let a page in.
func refusedOrigin(text string) string {
	setting := config.EnvVar("AllowedOrigins") + ", Config.AllowedOrigins"
	_, plain, ok := endpoint.PageOrigin(text)
	if !ok {
		return "a web page without an origin, such as a file, was refused: only * in " + setting + " lets it in, and all others"
	}
	return "a web page was refused: " + logging.Truncate(plain) + " in " + setting + " lets it in"
}

// ownOrigin reports whether a page is surely one of this node's own server. That the
// page's origin is the host that was asked does not say so: the owner of a name can have
// it lead to 127.0.0.1, and a page of that name has the same origin (DNS rebinding). An
// address can't be made to lead elsewhere. A page of an advertised URL is the node's own
// even if a proxy has replaced the host that was asked.
func (s *Handler) ownOrigin(page endpoint.Origin, asked string) bool {
	host := endpoint.OriginOf(&url.URL{Scheme: page.Scheme, Host: asked})
	if page == host && endpoint.IsFixed(page.Host) {
		return true
	}
	return slices.ContainsFunc(append(s.Advertised(), s.Options.MountURL), func(text string) bool {
		u, err := url.Parse(text)
		if err != nil || u.Host == "" {
			return false
		}
		own := endpoint.OriginOf(u)
		return own.Host == page.Host && (page == host || page.Port == own.Port)
	})
}
