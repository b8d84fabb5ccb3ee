package supervisor

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"sync"

	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/session"
	"github.com/mpreg/mpreg/internal/worker"
)

// Supervisor runs the worker processes of a node.
type Supervisor struct {
	node     *nodestate.State
	sessions Sessions
	replacer *replacer
	meter    meter

	mu       sync.Mutex
	pending  []*processSpec // started once the node is serving
	env      *environment   // nil until the first process starts
	slots    []*slot
	stopped  bool
	loading  int    // specs added before the node was serving, of which no process has registered yet
	onLoaded func() // may be nil

	replacementFailure string // without the process's output, which may be secret
}

// processSpec describes a set of identical processes.
type processSpec struct {
	count      int
	command    func() *exec.Cmd
	locs       []string
	registered func() // called when a process has registered functions; may be nil
}

// environment is what all slots and children share.
type environment struct {
	node     *nodestate.State
	listener *listener
	running  sync.WaitGroup // their goroutines

	stopping, killed context.Context // processes are asked to exit, and are killed
	stop, kill       context.CancelFunc
}

// Sessions is the part of [session.Manager] that serves supervised workers.
type Sessions interface {
	AcceptSupervised(w http.ResponseWriter, r *http.Request, lookup session.TokenLookup, registered func(*worker.Worker))
	NewSuccession() *worker.Succession
}

// New returns a supervisor without processes.
func New(node *nodestate.State, sessions Sessions) *Supervisor {
	return &Supervisor{node: node, sessions: sessions, replacer: newReplacer(node)}
}

// Add runs n processes whose offers get the additional locs. If the node is not serving yet, they
// wait for Start, and count for Loading. It fails once the node is draining.
func (s *Supervisor) Add(n int, command func() *exec.Cmd, locs []string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped || s.node.Draining() {
		return fmt.Errorf("mpreg: Supervise: %w", errDraining)
	}
	spec := &processSpec{count: n, command: command, locs: locs}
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

// Replace implements mpreg.Server.ReplaceWorkers.
func (s *Supervisor) Replace(ctx context.Context) error {
	switch {
	case s.node.Draining():
		return errDraining
	case !s.node.Reached(nodestate.Serving):
		return errors.New("node is not serving yet")
	}
	if err := s.Start(); err != nil { // the node is ready a moment before it starts its processes
		return err
	}
	slots := s.allSlots()
	if len(slots) == 0 {
		return errors.New("node supervises no workers")
	}
	err := s.replacer.replaceAll(ctx, slots)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == nil:
		s.replacementFailure = ""
	case !errors.Is(ctx.Err(), context.Canceled): // otherwise it was given up, which says nothing about the code
		s.replacementFailure = "a new process did not register; see the node's log"
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			s.replacementFailure = exit.Error()
		}
	}
	return err
}

func (s *Supervisor) allSlots() []*slot {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.slots)
}

// Stop asks the processes to exit. Those that outlast the grace period are killed.
func (s *Supervisor) Stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopped = true
	if s.env != nil {
		s.env.stop()
	}
}

// Wait waits for the processes to exit, killing them once ctx is done, and closes the listener. It
// must follow Stop.
func (s *Supervisor) Wait(ctx context.Context) {
	if s.env == nil {
		return
	}
	defer s.env.kill()
	defer context.AfterFunc(ctx, s.env.kill)()
	s.env.running.Wait()
	s.env.listener.close()
}

// startLocked starts the pending processes.
func (s *Supervisor) startLocked() error {
	if len(s.pending) == 0 || s.stopped {
		return nil
	}
	if s.env == nil {
		if err := s.openLocked(); err != nil {
			return err
		}
	}
	for _, spec := range s.pending {
		for range spec.count {
			slot := newSlot(s.env, spec, s.sessions.NewSuccession())
			s.slots = append(s.slots, slot)
			s.env.running.Go(slot.run)
		}
	}
	s.pending = nil
	return nil
}

// openLocked prepares for the first process.
func (s *Supervisor) openLocked() error {
	listener, err := listen(s.node, s.sessions)
	if err != nil {
		return err
	}
	env := &environment{node: s.node, listener: listener}
	env.stopping, env.stop = context.WithCancel(context.Background())
	env.killed, env.kill = context.WithCancel(context.Background())
	env.running.Go(func() { s.replacer.watch(env.stopping, s.allSlots) })
	s.env = env
	return nil
}
