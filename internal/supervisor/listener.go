package supervisor

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/session"
	"github.com/mpreg/mpreg/internal/worker"
)

// listener is the loopback server that the processes connect to. It is safe for concurrent use.
type listener struct {
	url      string
	sessions Sessions
	server   *http.Server
	serving  sync.WaitGroup

	mu     sync.Mutex
	tokens map[string]*child // of each running process
}

// socketKey is the context key of a request's net.Conn.
type socketKey struct{}

// listen returns a listener that must be closed.
func listen(node *nodestate.State, sessions Sessions) (*listener, error) {
	l, err := new(net.ListenConfig).Listen(node.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("mpreg: node %s cannot listen for supervised workers: %w", node.Name(), err)
	}
	g := &listener{url: "ws://" + l.Addr().String(), sessions: sessions, tokens: make(map[string]*child)}
	g.server = &http.Server{
		Handler:           http.HandlerFunc(g.serveWorker),
		ReadHeaderTimeout: node.Config.HandshakeTimeout,
		BaseContext:       func(net.Listener) context.Context { return node.Context() },
		ConnContext: func(ctx context.Context, socket net.Conn) context.Context {
			return context.WithValue(ctx, socketKey{}, socket)
		},
	}
	g.serving.Go(func() { _ = g.server.Serve(l) })
	return g, nil
}

func (g *listener) close() {
	_ = g.server.Close()
	g.serving.Wait()
}

// serveWorker serves one connection.
func (g *listener) serveWorker(w http.ResponseWriter, r *http.Request) {
	conn := &connection{closed: make(chan struct{})}
	conn.socket, _ = r.Context().Value(socketKey{}).(net.Conn)
	defer close(conn.closed)
	var owner atomic.Pointer[child] // of the first valid token, without which a worker cannot register
	g.sessions.AcceptSupervised(w, r, func(token string) (session.Process, bool) {
		c := g.lookup(token)
		if c == nil {
			return session.Process{}, false
		}
		owner.CompareAndSwap(nil, c)
		return c.process(), owner.Load() == c && c.connections.connect(conn)
	}, func(w *worker.Worker) { owner.Load().register(conn, w) })
	if c := owner.Load(); c != nil {
		c.connections.disconnect(conn)
	}
}

// issue returns a token for c that is valid until it is revoked.
func (g *listener) issue(c *child) string {
	token := rand.Text()
	g.mu.Lock()
	defer g.mu.Unlock()
	g.tokens[token] = c
	return token
}

func (g *listener) revoke(token string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.tokens, token)
}

// lookup returns the running process that has token, or nil.
func (g *listener) lookup(token string) *child {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.tokens[token]
}
