package supervisor

import (
	"log/slog"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/mpreg/mpreg/internal/nodestate"
)

func newTestSupervisor(t *testing.T) *Supervisor {
	t.Helper()
	node := nodestate.New("node")
	node.Log = slog.New(slog.DiscardHandler)
	node.Enter(nodestate.Configured)
	node.Start(t.Context())
	return New(node, nil)
}

func TestSupervisorLifecycle(t *testing.T) {
	s := newTestSupervisor(t)
	started := make(chan struct{})
	notify := sync.OnceFunc(func() { close(started) })
	command := func() *exec.Cmd {
		notify()
		return nil
	}
	if err := s.Add(1, command, nil); err != nil || s.pool != nil {
		t.Fatalf("Add before serving: error %v, started %t", err, s.pool != nil)
	}
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	<-started
	if !strings.HasPrefix(s.url, "ws://127.0.0.1:") {
		t.Errorf("listening on %s, want loopback", s.url)
	}
	s.Stop()
	s.Wait(t.Context())
	if s.Add(1, command, nil) == nil {
		t.Error("Add succeeded after Stop")
	}
}

func TestTokenPerProcess(t *testing.T) {
	s := newTestSupervisor(t)
	s.tokens = make(map[string]*child)
	spec := processSpec{command: func() *exec.Cmd { return &exec.Cmd{Env: []string{}} }, locs: []string{"gpu"}}
	prepare := func() (token string, cleanup func()) {
		run := s.prepare(spec)
		for _, variable := range run.Cmd.Env {
			if value, ok := strings.CutPrefix(variable, "MPREG_TOKEN="); ok {
				token = value
			}
		}
		return token, run.Cleanup
	}
	running, _ := prepare()
	exited, cleanup := prepare()
	cleanup()
	if got := s.lookup(running); got == nil || !slices.Equal(got.spec.locs, spec.locs) {
		t.Errorf("running process: got %+v, want the locs %q", got, spec.locs)
	}
	if s.lookup(exited) != nil {
		t.Error("the token of an exited process is still valid")
	}
}
