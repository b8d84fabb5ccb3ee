package httpapi

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/endpoint"
	"github.com/mpreg/mpreg/internal/invoke"
	"github.com/mpreg/mpreg/internal/logging"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/session"
	"github.com/mpreg/mpreg/internal/wire"
)

// Handler answers the HTTP requests of a node.
type Handler struct {
	*session.Node
	pages     http.ServeMux // routes added by the application
	webShares hostQuotas
	render    func(*wire.Response) ([]byte, error)
}

// NewHandler returns the handler of n. render encodes the response to POST /run.
func NewHandler(n *session.Node, render func(*wire.Response) ([]byte, error)) *Handler {
	return &Handler{Node: n, render: render}
}

// HTTP implements mpreg.Server.HTTP.
func (s *Handler) HTTP() http.Handler { return http.HandlerFunc(s.serveWeb) }

func (s *Handler) serveWeb(w http.ResponseWriter, r *http.Request) {
	if websocket.IsWebSocketUpgrade(r) {
		s.ServeHTTP(w, r)
		return
	}
	if _, pattern := s.pages.Handler(r); pattern != "" {
		s.pages.ServeHTTP(w, r)
		return
	}
	switch path := r.URL.Path; {
	case path == "/healthz":
		s.ServeHealth(w, r)
	case path == "/readyz":
		s.ServeReady(w, r)
	case path == pathCall, strings.HasPrefix(path, pathCall+"/"):
		s.serveCall(w, r)
	case path == pathRun:
		s.serveRun(w, r)
	case path == pathOpenAPI:
		s.serveOpenAPI(w, r)
	default:
		s.ServeHTTP(w, r) // says what the node takes
	}
}

// Handle implements mpreg.Server.Handle.
func (s *Handler) Handle(pattern string, h http.Handler) {
	s.pages.Handle(pattern, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		by, status, refusal := s.mayRead(r)
		if refusal != nil {
			if status == http.StatusUnauthorized {
				w.Header().Set("WWW-Authenticate", "Bearer")
			}
			http.Error(w, refusal.Message, status)
			return
		}
		if refusal := invoke.AuthorizeHTTP(&s.Node.State, r, by); refusal != nil {
			http.Error(w, refusal.Message, http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, r)
	}))
}

// HandlePublic implements mpreg.Server.HandlePublic.
func (s *Handler) HandlePublic(pattern string, h http.Handler) { s.pages.Handle(pattern, h) }

// mayRead returns what the node grants the sender of a request, if that may see more than the
// node's health. If not, it returns why, and the HTTP status that says so.
func (s *Handler) mayRead(r *http.Request) (by *nodestate.Principal, status int, refusal *rpcerr.Error) {
	if !s.Configured() {
		return nil, http.StatusServiceUnavailable, rpcerr.ErrNotServing
	}
	if !s.originAllowed(r) {
		return nil, http.StatusForbidden, rpcerr.New(rpcerr.PermissionDenied, rpcerr.ExecutedNo, "%s", refusedOrigin(r.Header.Get("Origin")))
	}
	by, refusal = s.Identify(r)
	switch {
	case refusal != nil:
		return nil, unidentified(refusal), refusal
	case by == nil:
		return nil, http.StatusUnauthorized, rpcerr.New(rpcerr.Unauthenticated, rpcerr.ExecutedNo, "this node asks for a token: send it in the Authorization header")
	case s.Options.Authenticate == nil && !s.ownHost(r.Host):
		return nil, http.StatusMisdirectedRequest, rpcerr.New(rpcerr.PermissionDenied, rpcerr.ExecutedNo,
			"this node does not know %s as a name of its own: %s or %s can have it, or ask by IP address",
			logging.Truncate(r.Host), config.EnvVar("AdvertisedURLs"), config.EnvVar("AllowedOrigins"))
	}
	return by, http.StatusOK, nil
}

// ownHost reports whether the host that a request asks for surely leads to this node on
// purpose; see [Server.ownOrigin]. A page of a name that was made to lead here sends no
// origin when it reads from that name, and neither does an image.
func (s *Handler) ownHost(asked string) bool {
	host := endpoint.OriginOf(&url.URL{Host: asked}).Host
	if endpoint.IsFixed(host) || slices.Contains(s.Config.AllowedOrigins, "*") {
		return true
	}
	known := func(text string) bool {
		u, err := url.Parse(text)
		return err == nil && endpoint.Origin{Host: endpoint.OriginOf(u).Host}.Allows(endpoint.Origin{Host: host})
	}
	return slices.ContainsFunc(append(s.Advertised(), s.Options.MountURL), known) ||
		slices.ContainsFunc(s.Config.AllowedOrigins, known)
}

// ServeHealth implements mpreg.Server.ServeHealth.
func (s *Handler) ServeHealth(w http.ResponseWriter, _ *http.Request) {
	tell(w, s.Reached(nodestate.StateServing) && !s.Reached(nodestate.StateStopped), "the node does not serve")
}

// ServeReady implements mpreg.Server.ServeReady.
func (s *Handler) ServeReady(w http.ResponseWriter, _ *http.Request) {
	reason := s.Unready()
	tell(w, reason == "", reason)
}

// Unready says why no calls should be sent to this node. It is empty if they should.
func (s *Handler) Unready() string {
	switch {
	case !s.Reached(nodestate.StateServing):
		return "the node does not serve yet"
	case s.Draining():
		return "the node drains"
	case !s.Cluster.Met():
		return "the node has not met its cluster yet"
	default:
		return ""
	}
}

func tell(w http.ResponseWriter, fine bool, otherwise string) {
	w.Header().Set("Cache-Control", "no-store")
	if !fine {
		http.Error(w, otherwise, http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = w.Write([]byte("ok\n")) // fails if the other end has gone
}
