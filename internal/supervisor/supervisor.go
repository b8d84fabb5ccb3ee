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

// leaveTime is how long the processes may take to end after the last request.
const leaveTime = 5 * time.Second

// Spec is processes with the same command.
type Spec struct {
	N       int
	Command func() *exec.Cmd
	Locs    []string
}

// Supervisor is the processes that the node runs. They have a port of their own, on loopback, and a token for
// each. So they need neither a certificate nor a way to the node's other port, and a token is of no use
// anywhere else.
type Supervisor struct {
	node   *nodestate.State
	accept AcceptFunc

	mu      sync.Mutex
	pending []Spec        // that begin when the node serves
	crew    *process.Pool // nil before the first process is started
	port    *http.Server
	serving sync.WaitGroup
	url     string
	over    bool                // no process is started any more
	tokens  map[string][]string // the locs of each running process, by its token
}

// AcceptFunc serves a worker's websocket, whose token it checks with lookup.
type AcceptFunc func(w http.ResponseWriter, r *http.Request, lookup session.TokenLookup)

// New returns a supervisor without processes.
func New(node *nodestate.State, accept AcceptFunc) *Supervisor {
	return &Supervisor{node: node, accept: accept}
}

// Add starts processes, or notes them for begin.
func (t *Supervisor) Add(n int, command func() *exec.Cmd, locs []string) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.over || t.node.Draining() {
		return errors.New("mpreg: Supervise: the node is draining or has stopped")
	}
	t.pending = append(t.pending, Spec{n, command, locs})
	if !t.node.Reached(nodestate.Serving) {
		return nil
	}
	return t.start()
}

// Start starts the processes that were added before the node served.
func (t *Supervisor) Start() error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.start()
}

// start starts the processes that wait for it. mu is held.
func (t *Supervisor) start() error {
	if len(t.pending) == 0 {
		return nil
	}
	if t.crew == nil {
		if err := t.listen(); err != nil {
			return err
		}
		t.crew = process.New(t.node.Log)
	}
	for _, q := range t.pending {
		for range q.N {
			t.crew.Start(func() (*exec.Cmd, func()) { return t.prepare(q, t.node.Config.ClusterID) })
		}
	}
	t.pending = nil
	return nil
}

// listen opens the port of the processes.
func (t *Supervisor) listen() error {
	l, err := new(net.ListenConfig).Listen(t.node.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("mpreg: node %s can't listen for the workers that it starts: %w", t.node.Name(), err)
	}
	t.url, t.tokens = "ws://"+l.Addr().String(), make(map[string][]string)
	t.port = &http.Server{
		Handler:           http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { t.accept(w, r, t.known) }),
		ReadHeaderTimeout: t.node.Config.HandshakeTimeout,
		BaseContext:       func(net.Listener) context.Context { return t.node.Context() },
	}
	t.serving.Go(func() { _ = t.port.Serve(l) })
	return nil
}

// known is the door of the port.
func (t *Supervisor) known(token string) (locs []string, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	locs, ok = t.tokens[token]
	return locs, ok
}

// prepare returns the command of a process that is about to be started.
func (t *Supervisor) prepare(q Spec, cluster string) (cmd *exec.Cmd, ended func()) {
	if cmd = q.Command(); cmd == nil {
		return nil, func() {}
	}
	token := rand.Text()
	t.mu.Lock()
	t.tokens[token] = q.Locs
	t.mu.Unlock()
	cmd.Env = config.WorkerEnv(cmd.Env, t.url, token, cluster)
	return cmd, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.tokens, token)
	}
}

// Stop asks the processes to end.
func (t *Supervisor) Stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.over = true
	if t.crew != nil {
		t.crew.Stop(leaveTime)
	}
}

// Wait waits until the processes have ended, or kills them when last ends. leave was called before.
func (t *Supervisor) Wait(last context.Context) {
	if t.crew == nil {
		return
	}
	t.crew.Wait(last)
	_ = t.port.Close()
	t.serving.Wait()
}
