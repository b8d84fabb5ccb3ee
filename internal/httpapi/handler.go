package httpapi

import (
	"net/http"
	"strings"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/engine"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/session"
	"github.com/mpreg/mpreg/internal/wire"
)

// Handler answers the HTTP requests of a node.
type Handler struct {
	node     *nodestate.State
	gate     *admission.Controller
	cluster  *cluster.Cluster
	engine   *engine.Engine
	sessions *session.Manager

	pages     http.ServeMux // routes added by the application
	webShares hostQuotas
	render    func(*wire.Response) ([]byte, error)
}

// NewHandler returns the handler of n. render encodes the response to POST /run.
func NewHandler(n *nodestate.State, gate *admission.Controller, members *cluster.Cluster, eng *engine.Engine, sessions *session.Manager,
	render func(*wire.Response) ([]byte, error)) *Handler {
	return &Handler{node: n, gate: gate, cluster: members, engine: eng, sessions: sessions, render: render}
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
		by, status, refusal := s.sessions.Authenticate(r)
		if refusal != nil {
			if status == http.StatusUnauthorized {
				w.Header().Set("WWW-Authenticate", "Bearer")
			}
			http.Error(w, refusal.Message, status)
			return
		}
		if refusal := s.engine.AuthorizeHTTP(r, by); refusal != nil {
			http.Error(w, refusal.Message, http.StatusForbidden)
			return
		}
		h.ServeHTTP(w, r)
	}))
}

// HandlePublic implements mpreg.Server.HandlePublic.
func (s *Handler) HandlePublic(pattern string, h http.Handler) { s.pages.Handle(pattern, h) }

// ServeHealth implements mpreg.Server.ServeHealth.
func (s *Handler) ServeHealth(w http.ResponseWriter, _ *http.Request) {
	tell(w, s.node.Reached(nodestate.Serving) && !s.node.Reached(nodestate.Stopped), "the node does not serve")
}

// ServeReady implements mpreg.Server.ServeReady.
func (s *Handler) ServeReady(w http.ResponseWriter, _ *http.Request) {
	reason := s.NotReadyReason()
	tell(w, reason == "", reason)
}

// NotReadyReason says why no calls should be sent to this node. It is empty if they should.
func (s *Handler) NotReadyReason() string {
	switch {
	case !s.node.Reached(nodestate.Serving):
		return "the node does not serve yet"
	case s.node.Draining():
		return "the node drains"
	case !s.cluster.Joined():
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
	s.sessions.Accept(w, r, nil)
}
