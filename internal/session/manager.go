package session

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/engine"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/resultstore"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/worker"
)

// Manager owns all sessions of a node. It is safe for concurrent use.
type Manager struct {
	node    *nodestate.State
	gate    *admission.Controller
	offers  *registry.Local
	results *resultstore.Store
	cluster *cluster.Cluster
	engine  *engine.Engine
	workers *worker.Pool

	traffic link.Traffic
	spare   sync.Pool // of *pendingRequest

	mu        sync.Mutex
	sessions  map[*session]struct{}
	strangers int // sessions that have yet to authenticate
}

// NewManager returns the session manager of a node.
func NewManager(node *nodestate.State, gate *admission.Controller, offers *registry.Local, results *resultstore.Store, members *cluster.Cluster, eng *engine.Engine) *Manager {
	return &Manager{
		node: node, gate: gate, offers: offers, results: results, cluster: members, engine: eng,
		workers:  worker.NewPool(node, offers.Registry, &eng.Retries),
		sessions: make(map[*session]struct{}),
	}
}

// OpenSession returns the session of a new link, if the node has room for it. dialed says that
// this node opens the link.
func (n *Manager) OpenSession(dialed bool) (*session, *rpcerr.Error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	serves := n.node.Reached(nodestate.Serving) && !n.node.Reached(nodestate.Stopped)
	switch {
	case !serves || n.node.Draining() && !dialed: // functions that still run may need other nodes
		return nil, rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "the node does not serve")
	case len(n.sessions) >= n.node.Config.MaxLinks && !dialed: // clients must not keep this node from dialing others
		return nil, rpcerr.LimitError("links", int64(n.node.Config.MaxLinks), rpcerr.ExecutedNo, "the node has %d links already", len(n.sessions))
	}
	session := &session{
		manager: n, node: n.node, ctx: n.node.Context(), Dialed: dialed,
		share:   n.gate.NewQuota(),
		pending: newRequestTable(),
		Ended:   make(chan struct{}),
		writing: make(chan struct{}, 1),
	}

	session.Peer = rpc.New(session, n.node.Name(), rpc.KnownCodecs(n.node.Options.Codec), rpcerr.ContextWireError)
	session.member = n.cluster.NewLink(session, session.Peer, dialed)
	n.sessions[session] = struct{}{}
	return session, nil
}

// strangerLinks is the part of all links that may be those of programs without a token: one in so
// many. They have to log in within the handshake's time, and must not keep out those that have done so.
const strangerLinks = 4

// AdmitUnauthenticated gives a session a place among those that have shown no token yet.
func (n *Manager) AdmitUnauthenticated(session *session) *rpcerr.Error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if most := max(n.node.Config.MaxLinks/strangerLinks, 1); n.strangers >= most {
		return rpcerr.LimitError("links_without_token", int64(most), rpcerr.ExecutedNo, "the node has %d links already that have shown no token: send it in the Authorization header, or try again", most)
	}
	n.strangers++
	session.stranger = true
	return nil
}

// knows takes the session from those that have shown no token yet. n.mu is held.
func (n *Manager) knows(session *session) {
	if session.stranger {
		session.stranger = false
		n.strangers--
	}
}

// CloseSession removes a session whose link has ended or was not opened.
func (n *Manager) CloseSession(session *session) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.knows(session)
	delete(n.sessions, session)
	close(session.Ended)
}

func (n *Manager) OpenSessions() []*session {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Collect(maps.Keys(n.sessions))
}

// Drain sends GOAWAY on all links.
func (n *Manager) Drain() {
	for _, s := range n.OpenSessions() {
		s.leaveIfDraining()
	}
}

// Close closes all links after their queued messages. The function that it returns waits for those
// sessions to end, and reports whether they did before ctx was done.
func (n *Manager) Close(reason string) (wait func(ctx context.Context) bool) {
	sessions := n.OpenSessions()
	for _, s := range sessions {
		s.Close(reason)
	}
	return func(ctx context.Context) bool {
		for _, s := range sessions {
			select {
			case <-s.Ended:
			case <-ctx.Done():
				return false
			}
		}
		return true
	}
}

// Abort cuts all remaining links, and returns their number.
func (n *Manager) Abort(cause error) int {
	sessions := n.OpenSessions()
	for _, s := range sessions {
		s.Abort(cause)
	}
	return len(sessions)
}

// Len returns the number of open links.
func (n *Manager) Len() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.sessions)
}

// Traffic returns the bytes received and sent on all links, before TLS.
func (n *Manager) Traffic() (in, out int64) { return n.traffic.In.Load(), n.traffic.Out.Load() }

// LinkCounts is documented at mpreg.LinkCounts.
type LinkCounts struct {
	Clients     int `json:"clients"`
	JSONClients int `json:"json_clients"`
	Workers     int `json:"workers"`
	Nodes       int `json:"nodes"`
	Opening     int `json:"opening"`
}

// LinkCounts counts the links by what is at their other ends.
func (n *Manager) LinkCounts() (c LinkCounts) {
	for _, session := range n.OpenSessions() {
		session.mu.Lock()
		peer := session.Peer
		known := session.open != nil && session.Principal != nil
		session.mu.Unlock()
		switch {
		case !known || peer != nil && !peer.Accepted():
			c.Opening++
		case peer == nil:
			c.JSONClients++
		case peer.RemoteHello().Node == "":
			c.Clients++
		default:
			c.Nodes++
		}
	}
	c.Workers = min(n.workers.Count(), c.JSONClients) // one may have gone meanwhile
	c.JSONClients -= c.Workers
	return c
}
