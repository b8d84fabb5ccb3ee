package supervisor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/jpillora/backoff"

	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/supervisor/process"
	"github.com/mpreg/mpreg/internal/worker"
)

const (
	minBackoff = 100 * time.Millisecond // before a restart
	maxBackoff = 30 * time.Second       // a run longer than this resets the backoff

	// minUptime is how long a process must have been registered to have been of use without any call.
	minUptime = 5 * time.Second
)

var errDraining = errors.New("node is draining or stopped")

// A slot keeps one process running. Its goroutine is in one of these states:
//
//   - running: the current child is loading or serving.
//   - backoff: there is no current child, and the restart timer is set.
//   - replacing: a new child is loading. It is on standby beside the current one, or is itself the current one if
//     there was none or that has exited. Once it has registered, the old one retires.
type slot struct {
	env        *environment
	spec       *processSpec
	succession *worker.Succession
	requests   chan replaceRequest

	// These belong to the goroutine.
	delays  backoff.Backoff
	restart <-chan time.Time // nil except during a backoff

	mu    sync.Mutex // the goroutine is the only writer, and reads without it
	state slotState
}

// slotState is the present and the past of a slot.
type slotState struct {
	current  *child   // nil during a backoff
	started  []*child // those that were running when the latest was started; never modified
	restarts int      // processes that were started because one had ended; replacements do not count
	lastExit exit     // of the latest process that ended while it was current
	crashes  crashHistory
	command  string // the public name of the latest current process
	stopped  bool   // the last process has ended
}

func (s *slotState) setCurrent(c *child) {
	s.current = c
	s.command = c.publicName
}

// recordExit notes that the current process has ended unasked. Only status 0 after useful work is no crash.
func (s *slotState) recordExit(useful bool) {
	s.lastExit = s.current.exit
	s.current = nil
	if !useful || s.lastExit.err != nil {
		s.crashes.add(s.lastExit.at)
	}
}

// idle reports whether the slot is known to provide nothing. Its first process may register before it becomes current.
func (s slotState) idle() bool {
	if s.current == nil {
		return !s.lastExit.at.IsZero()
	}
	return len(s.current.offers()) == 0
}

// replaceRequest asks a slot for a process that was started after since.
type replaceRequest struct {
	ctx    context.Context
	since  time.Time
	result chan<- replaceResult // buffered
}

type replaceResult struct {
	old  *child // that is retiring, or nil
	next *child // that has taken over, unless there is an error
	err  error
}

func newSlot(env *environment, spec *processSpec, succession *worker.Succession) *slot {
	return &slot{
		env: env, spec: spec, succession: succession, requests: make(chan replaceRequest),
		delays: backoff.Backoff{Min: minBackoff, Max: maxBackoff},
	}
}

// snapshot is safe for concurrent use.
func (s *slot) snapshot() slotState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

func (s *slot) update(change func(*slotState)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.state)
}

// requestReplacement returns once the slot has a registered process that was started after since. It is safe for
// concurrent use.
func (s *slot) requestReplacement(ctx context.Context, since time.Time) replaceResult {
	result := make(chan replaceResult, 1)
	select {
	case s.requests <- replaceRequest{ctx, since, result}:
		return <-result
	case <-ctx.Done():
		return replaceResult{err: context.Cause(ctx)}
	case <-s.env.stopping.Done():
		return replaceResult{err: errDraining}
	}
}

// run returns when the supervisor has stopped and the current process has ended.
func (s *slot) run() {
	first := s.start(active)
	s.update(func(state *slotState) { state.setCurrent(first) })
	for s.env.stopping.Err() == nil {
		var exited <-chan struct{}
		if s.state.current != nil {
			exited = s.state.current.done
		}
		select {
		case <-exited:
			if s.env.stopping.Err() == nil {
				s.scheduleRestart()
			}
		case <-s.restart:
			s.restartNow()
		case r := <-s.requests:
			old, err := s.replace(r.ctx, r.since)
			r.result <- replaceResult{old: old, next: s.state.current, err: err}
		case <-s.env.stopping.Done():
		}
	}
	s.succession.End()
	s.awaitLastExit()
	s.update(func(state *slotState) {
		state.current = nil
		state.stopped = true
	})
}

// awaitLastExit waits for the current process after the supervisor has stopped.
func (s *slot) awaitLastExit() {
	c := s.state.current
	if c == nil {
		return
	}
	<-c.done
	message := "worker process exited with its node"
	if errors.Is(c.exit.err, process.ErrIgnoredStop) {
		message = "worker process did not exit in time; killing it"
	}
	c.log(c.exit.level(), message)
}

func (s *slot) start(as role) *child {
	c := startChild(s.env, s.spec, s.succession, as)
	s.update(func(state *slotState) {
		state.started = append(slices.DeleteFunc(slices.Clone(state.started), (*child).hasEnded), c)
	})
	return c
}

// scheduleRestart begins the backoff after the current process has ended.
func (s *slot) scheduleRestart() {
	c := s.state.current
	ran := c.exit.at.Sub(c.started)
	useful := wasUseful(c)
	s.update(func(state *slotState) { state.recordExit(useful) })
	if useful || ran > maxBackoff { // the backoff is for code that cannot start, not for an occasional fatal input
		s.delays.Reset()
	}
	if useful && c.exit.err == nil {
		s.restart = time.After(minBackoff - ran) // limits the rate even so
		c.log(slog.LevelInfo, "worker process exited; restarting")
		return
	}
	pause := s.delays.Duration()
	s.restart = time.After(pause)
	c.log(slog.LevelWarn, "worker process exited; restarting after backoff", "pause", pause)
}

// wasUseful reports whether a child that is done had finished a call, or had been available for one.
func wasUseful(c *child) bool {
	r := c.registered()
	return c.connections.haveServed() || r.offers > 0 && c.exit.at.Sub(r.first) >= minUptime
}

// restartNow ends the backoff.
func (s *slot) restartNow() {
	s.restart = nil
	c := s.start(active)
	s.update(func(state *slotState) {
		state.setCurrent(c)
		state.restarts++
	})
}

// replace implements requestReplacement. If it fails, the old process stays.
func (s *slot) replace(ctx context.Context, since time.Time) (old *child, err error) {
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	var next *child
	switch {
	case s.env.node.Draining():
		return nil, errDraining
	case s.state.current == nil:
		s.restartNow()
		next = s.state.current
	case s.state.current.started.After(since):
		next = s.state.current
	default:
		next = s.start(standby)
	}

	err = s.awaitRegistration(ctx, next)
	old = s.state.current
	switch {
	case old == next:
		return nil, err
	case err != nil:
		s.retire(next, "worker process exited without replacing the old one")
		return nil, err
	}
	s.delays.Reset()
	next.succeed(old)
	s.update(func(state *slotState) { state.setCurrent(next) })
	s.retire(old, "worker process exited after it was replaced")
	return old, nil
}

// awaitRegistration waits until next has registered its functions. If the current process exits meanwhile, next
// takes its place.
func (s *slot) awaitRegistration(ctx context.Context, next *child) error {
	ticker := time.NewTicker(pollPeriod)
	defer ticker.Stop()
	for {
		current := s.state.current
		var crashed <-chan struct{}
		if current != next {
			crashed = current.done
		}
		select {
		case <-ticker.C:
			if s.canReplace(current, next) {
				return nil
			}
		case <-crashed:
			current.log(slog.LevelWarn, "worker process exited while its replacement was starting")
			next.succeed(current)
			useful := wasUseful(current)
			s.update(func(state *slotState) {
				state.recordExit(useful)
				state.setCurrent(next)
			})
		case <-next.done:
			return fmt.Errorf("%s failed to start: %w", describe(next), next.exit.reason())
		case <-ctx.Done():
			return fmt.Errorf("%s had not registered its functions after %v: %w",
				describe(next), time.Since(next.started).Round(time.Millisecond), context.Cause(ctx))
		case <-s.env.node.Entered(nodestate.Draining):
			return errDraining
		case <-s.env.stopping.Done():
			return errDraining
		}
	}
}

// canReplace reports whether next has registered its functions, and warns of those that only old has.
func (s *slot) canReplace(old, next *child) bool {
	offers, lacking := next.offers(), old.offers()
	maps.DeleteFunc(lacking, func(id, _ string) bool { return offers[id] != "" })
	history := next.registered()
	if len(offers) == 0 || !history.complete(old.registered(), len(lacking) > 0) {
		return false
	}
	if len(lacking) > 0 {
		const limit = 16
		names := slices.Compact(slices.Sorted(maps.Values(lacking)))
		s.env.node.Log.Warn("new worker process lacks functions of the old one",
			"worker", next.name, "pid", next.pid, "functions", names[:min(len(names), limit)])
	}
	return true
}

// retire ends a child that is not the current one, in the background.
func (s *slot) retire(c *child, message string) {
	c.retire()
	s.env.running.Go(func() {
		<-c.done
		c.log(c.exit.level(), message)
	})
}

// describe names a new process in an error.
func describe(c *child) string {
	if c.pid == 0 {
		return fmt.Sprintf("new worker %q", c.name)
	}
	return fmt.Sprintf("new worker %q (PID %d)", c.name, c.pid)
}
