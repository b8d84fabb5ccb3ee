package supervisor

import (
	"log/slog"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/registry"
	"github.com/mpreg/mpreg/internal/worker"
)

func newTestSupervisor(t *testing.T) *Supervisor {
	t.Helper()
	node := nodestate.New("node")
	node.Log = slog.New(slog.DiscardHandler)
	node.Enter(nodestate.Configured)
	node.Start(t.Context())
	return New(node, noSessions{pool: worker.NewPool(node, new(registry.Registry), nil)})
}

// noSessions serves a supervisor whose processes never connect.
type noSessions struct {
	Sessions
	pool *worker.Pool
}

func (s noSessions) NewSuccession() *worker.Succession { return s.pool.NewSuccession() }

func TestSupervisorLifecycle(t *testing.T) {
	s := newTestSupervisor(t)
	started := make(chan struct{})
	notify := sync.OnceFunc(func() { close(started) })
	command := func() *exec.Cmd {
		notify()
		return nil
	}
	if err := s.Add(1, command, nil); err != nil || s.env != nil {
		t.Fatalf("Add before serving: error %v, started %t", err, s.env != nil)
	}
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	<-started
	if !strings.HasPrefix(s.env.listener.url, "ws://127.0.0.1:") {
		t.Errorf("listening on %s, want loopback", s.env.listener.url)
	}
	s.Stop()
	s.Wait(t.Context())
	if s.Add(1, command, nil) == nil {
		t.Error("Add succeeded after Stop")
	}
}

func TestTokenPerProcess(t *testing.T) {
	g := &listener{tokens: make(map[string]*child)}
	running, exited := new(child), new(child)
	valid, revoked := g.issue(running), g.issue(exited)
	g.revoke(revoked)
	if g.lookup(valid) != running {
		t.Error("the token of a running process is not its own")
	}
	if g.lookup(revoked) != nil {
		t.Error("the token of an exited process is still valid")
	}
}
