package supervisor

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/session"
	"github.com/mpreg/mpreg/internal/supervisor/process"
	"github.com/mpreg/mpreg/internal/worker"
)

// gracePeriod is how long processes may take to exit after Stop.
const gracePeriod = 5 * time.Second

// Supervisor runs the worker processes of a node.
type Supervisor struct {
	node   *nodestate.State
	accept AcceptFunc

	mu       sync.Mutex
	pending  []processSpec // started once the node is serving
	pool     *process.Pool // nil until the first process starts
	server   *http.Server
	serving  sync.WaitGroup
	url      string
	stopped  bool
	tokens   map[string]*child // of each running process
	loading  int               // specs added before the node was serving, of which no process has registered yet
	onLoaded func()            // may be nil
}

// processSpec describes a set of identical processes.
type processSpec struct {
	count      int
	command    func() *exec.Cmd
	locs       []string
	registered func() // called when a process has registered functions; may be nil
}

// AcceptFunc serves a worker's websocket, whose token it checks with lookup. It calls registered when
// the worker has registered functions.
type AcceptFunc func(w http.ResponseWriter, r *http.Request, lookup session.TokenLookup, registered func(*worker.Worker))

// New returns a supervisor without processes.
func New(node *nodestate.State, accept AcceptFunc) *Supervisor {
	return &Supervisor{node: node, accept: accept}
}

// Add runs n processes whose offers get the additional locs. If the node is not serving yet, they
// wait for Start, and count for Loading. It fails once the node is draining.
func (s *Supervisor) Add(n int, command func() *exec.Cmd, locs []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped || s.node.Draining() {
		return errors.New("mpreg: Supervise: node is draining or stopped")
	}
	spec := processSpec{count: n, command: command, locs: locs}
	if s.node.Reached(nodestate.Serving) {
		s.pending = append(s.pending, spec)
		return s.startLocked()
	}
	s.loading++
	spec.registered = sync.OnceFunc(s.specLoaded)
	s.pending = append(s.pending, spec)
	return nil
}

func (s *Supervisor) specLoaded() {
	s.mu.Lock()
	s.loading--
	done, notify := s.loading == 0, s.onLoaded
	s.mu.Unlock()
	if done && notify != nil {
		notify()
	}
}

// OnLoaded calls notify once Loading reports false, which may be at once. The node must be serving.
func (s *Supervisor) OnLoaded(notify func()) {
	s.mu.Lock()
	s.onLoaded = notify
	done := s.loading == 0
	s.mu.Unlock()
	if done {
		notify()
	}
}

// Loading reports whether, for some call of Add before the node was serving, no process has ever
// registered its functions.
func (s *Supervisor) Loading() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.loading > 0
}

// Start starts the processes that were added before the node was serving.
func (s *Supervisor) Start() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.startLocked()
}

// Stop asks the processes to exit. Those that outlast the grace period are killed.
func (s *Supervisor) Stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	if s.pool != nil {
		s.pool.Stop(gracePeriod)
	}
}

// Wait waits for the processes to exit, killing them once ctx is done, and closes the listener. It
// must follow Stop.
func (s *Supervisor) Wait(ctx context.Context) {
	if s.pool == nil {
		return
	}
	s.pool.Wait(ctx)
	_ = s.server.Close()
	s.serving.Wait()
}

// startLocked starts the pending processes.
func (s *Supervisor) startLocked() error {
	if len(s.pending) == 0 {
		return nil
	}
	if s.pool == nil {
		if err := s.listen(); err != nil {
			return err
		}
		s.pool = process.New(s.node.Log)
	}
	for _, spec := range s.pending {
		for range spec.count {
			s.pool.Start(func() process.Run { return s.prepare(spec) })
		}
	}
	s.pending = nil
	return nil
}

// listen starts the loopback server that the processes connect to.
func (s *Supervisor) listen() error {
	l, err := new(net.ListenConfig).Listen(s.node.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("mpreg: node %s cannot listen for supervised workers: %w", s.node.Name(), err)
	}
	s.url, s.tokens = "ws://"+l.Addr().String(), make(map[string]*child)
	s.server = &http.Server{
		Handler:           http.HandlerFunc(s.serveWorker),
		ReadHeaderTimeout: s.node.Config.HandshakeTimeout,
		BaseContext:       func(net.Listener) context.Context { return s.node.Context() },
		ConnContext: func(ctx context.Context, socket net.Conn) context.Context {
			return context.WithValue(ctx, socketKey{}, socket)
		},
	}
	s.serving.Go(func() { _ = s.server.Serve(l) })
	return nil
}

// socketKey is the context key of a request's net.Conn.
type socketKey struct{}

// serveWorker serves one connection to the loopback server.
func (s *Supervisor) serveWorker(w http.ResponseWriter, r *http.Request) {
	conn := &connection{closed: make(chan struct{})}
	conn.socket, _ = r.Context().Value(socketKey{}).(net.Conn)
	defer close(conn.closed)
	var owner atomic.Pointer[child] // of the first valid token, without which a worker cannot register
	s.accept(w, r, func(token string) ([]string, bool) {
		c := s.lookup(token)
		if c == nil {
			return nil, false
		}
		owner.CompareAndSwap(nil, c)
		return c.spec.locs, owner.Load() == c && c.connect(conn)
	}, func(w *worker.Worker) { owner.Load().register(conn, w) })
	if c := owner.Load(); c != nil {
		c.disconnect(conn)
	}
}

// lookup returns the running process that has token, or nil.
func (s *Supervisor) lookup(token string) *child {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.tokens[token]
}

// prepare returns one run of a process, with a token that is valid until its cleanup.
func (s *Supervisor) prepare(spec processSpec) process.Run {
	cmd := spec.command()
	if cmd == nil {
		return process.Run{}
	}
	token, c := rand.Text(), newChild(spec)
	s.mu.Lock()
	s.tokens[token] = c
	s.mu.Unlock()
	cfg := &s.node.Config
	cmd.Env = config.WorkerEnv(cmd.Env, s.url, token, cfg.ClusterID)
	return process.Run{
		Cmd: cmd,
		Watch: func(ctx context.Context, log *slog.Logger, pid int) error {
			cpu := func() (time.Duration, bool) { return process.CPUTime(pid) }
			return c.watch(ctx, log.With("pid", pid), timing{cfg.PingInterval, cfg.PingTimeout}, cpu)
		},
		Cleanup: func() {
			s.mu.Lock()
			delete(s.tokens, token)
			s.mu.Unlock()
			c.closeConnections()
		},
	}
}
