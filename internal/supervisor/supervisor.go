package supervisor

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/session"
	"github.com/mpreg/mpreg/internal/supervisor/process"
)

// gracePeriod is how long processes may take to exit after Stop.
const gracePeriod = 5 * time.Second

// Supervisor runs the worker processes of a node.
type Supervisor struct {
	node   *nodestate.State
	accept AcceptFunc

	mu      sync.Mutex
	pending []processSpec // started once the node is serving
	pool    *process.Pool // nil until the first process starts
	server  *http.Server
	serving sync.WaitGroup
	url     string
	stopped bool
	tokens  map[string][]string // the locs of each running process, by its token
}

// processSpec describes a set of identical processes.
type processSpec struct {
	count   int
	command func() *exec.Cmd
	locs    []string
}

// AcceptFunc serves a worker's websocket, whose token it checks with lookup.
type AcceptFunc func(w http.ResponseWriter, r *http.Request, lookup session.TokenLookup, registered func())

// New returns a supervisor without processes.
func New(node *nodestate.State, accept AcceptFunc) *Supervisor {
	return &Supervisor{node: node, accept: accept}
}

// Add runs n processes whose offers get the additional locs. If the node is not serving yet, they
// wait for Start. It fails once the node is draining.
func (s *Supervisor) Add(n int, command func() *exec.Cmd, locs []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped || s.node.Draining() {
		return errors.New("mpreg: Supervise: node is draining or stopped")
	}
	s.pending = append(s.pending, processSpec{n, command, locs})
	if !s.node.Reached(nodestate.Serving) {
		return nil
	}
	return s.startLocked()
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
			s.pool.Start(func() (*exec.Cmd, func()) { return s.prepare(spec) })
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
	s.url, s.tokens = "ws://"+l.Addr().String(), make(map[string][]string)
	s.server = &http.Server{
		Handler:           http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.accept(w, r, s.lookup, nil) }),
		ReadHeaderTimeout: s.node.Config.HandshakeTimeout,
		BaseContext:       func(net.Listener) context.Context { return s.node.Context() },
	}
	s.serving.Go(func() { _ = s.server.Serve(l) })
	return nil
}

// lookup is the [session.TokenLookup] of the loopback server.
func (s *Supervisor) lookup(token string) (locs []string, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	locs, ok = s.tokens[token]
	return locs, ok
}

// prepare returns the command for one run of a process, with a new token. cleanup revokes the
// token.
func (s *Supervisor) prepare(spec processSpec) (cmd *exec.Cmd, cleanup func()) {
	if cmd = spec.command(); cmd == nil {
		return nil, func() {}
	}
	token := rand.Text()
	s.mu.Lock()
	s.tokens[token] = spec.locs
	s.mu.Unlock()
	cmd.Env = config.WorkerEnv(cmd.Env, s.url, token, s.node.Config.ClusterID)
	return cmd, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.tokens, token)
	}
}
