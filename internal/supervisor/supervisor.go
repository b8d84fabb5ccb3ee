package supervisor

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/crew"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/httpapi"
	"github.com/mpreg/mpreg/internal/nodestate"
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
	mu      sync.Mutex
	pending []Spec     // that begin when the node serves
	crew    *crew.Crew // nil before the first process is started
	port    *http.Server
	serving sync.WaitGroup
	url     string
	over    bool                            // no process is started any more
	tokens  map[string]*nodestate.Principal // of the processes that run
}

// Add starts processes, or notes them for begin.
func (t *Supervisor) Add(s *httpapi.Handler, q Spec) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.over || s.Draining() {
		return errors.New("mpreg: Supervise: the node is draining or has stopped")
	}
	t.pending = append(t.pending, q)
	if !s.Reached(nodestate.StateServing) {
		return nil
	}
	return t.start(s)
}

// Begin starts the processes that were added before the node served.
func (t *Supervisor) Begin(s *httpapi.Handler) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.start(s)
}

// start starts the processes that wait for it. mu is held.
func (t *Supervisor) start(s *httpapi.Handler) error {
	if len(t.pending) == 0 {
		return nil
	}
	if t.crew == nil {
		if err := t.listen(s); err != nil {
			return err
		}
		t.crew = crew.New(s.Log)
	}
	for _, q := range t.pending {
		for range q.N {
			t.crew.Keep(func() (*exec.Cmd, func()) { return t.prepare(q, s.Config.ClusterID) })
		}
	}
	t.pending = nil
	return nil
}

// listen opens the port of the processes.
func (t *Supervisor) listen(s *httpapi.Handler) error {
	l, err := new(net.ListenConfig).Listen(s.Base, "tcp", "127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("mpreg: node %s can't listen for the workers that it starts: %w", s.Config.Name, err)
	}
	t.url, t.tokens = "ws://"+l.Addr().String(), make(map[string]*nodestate.Principal)
	t.port = &http.Server{
		Handler:           http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.Accept(w, r, t.known) }),
		ReadHeaderTimeout: s.Config.HandshakeTimeout,
		BaseContext:       func(net.Listener) context.Context { return s.Base },
	}
	t.serving.Go(func() { _ = t.port.Serve(l) })
	return nil
}

// known is the door of the port.
func (t *Supervisor) known(token string) *nodestate.Principal {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.tokens[token]
}

// prepare returns the command of a process that is about to be started.
func (t *Supervisor) prepare(q Spec, cluster string) (cmd *exec.Cmd, ended func()) {
	if cmd = q.Command(); cmd == nil {
		return nil, func() {}
	}
	token := rand.Text()
	t.mu.Lock()
	t.tokens[token] = &nodestate.Principal{Identity: hook.Identity{Name: "worker"}, MayOffer: true, MayDelegate: true, DelegateOnly: true, Locs: q.Locs}
	t.mu.Unlock()
	if cmd.Env == nil { // the settings of the node, and its secrets, are not for the process
		cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, config.EnvPrefix) })
	}
	cmd.Env = append(cmd.Env, config.EnvPrefix+"URL="+t.url, config.EnvPrefix+"TOKEN="+token, config.EnvPrefix+"CLUSTER_ID="+cluster, config.VariableSupervised+"=1")
	return cmd, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.tokens, token)
	}
}

// Leave asks the processes to end.
func (t *Supervisor) Leave() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.over = true
	if t.crew != nil {
		t.crew.Leave(leaveTime)
	}
}

// End waits until the processes have ended, or kills them when last ends. leave was called before.
func (t *Supervisor) End(last context.Context) {
	if t.crew == nil {
		return
	}
	t.crew.Wait(last)
	_ = t.port.Close()
	t.serving.Wait()
}
