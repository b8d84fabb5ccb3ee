package supervisor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/nodestate"
)

const (
	// stuckStartLimit is how long the replacement of a stuck process may take to register.
	stuckStartLimit = 10 * time.Minute

	// watchPeriod is the time between two searches for stuck or stopping processes.
	watchPeriod = 250 * time.Millisecond
)

var errPreempted = errors.New("a replacement of all workers was requested")

// replacer replaces processes one at a time, so that the machine needs memory for only one more. It is safe for
// concurrent use.
type replacer struct {
	node *nodestate.State
	turn chan struct{} // holds a value during a replacement

	mu       sync.Mutex
	requests int                     // running calls of replaceAll
	preempt  context.CancelCauseFunc // ends the latest replacement of a stuck process; may be nil
}

func newReplacer(node *nodestate.State) *replacer {
	return &replacer{node: node, turn: make(chan struct{}, 1)}
}

// replaceAll replaces the processes that were started before it was called. After a failure it skips the other slots
// of that command, but not those of other commands, whose code may be sound.
func (r *replacer) replaceAll(ctx context.Context, slots []*slot) error {
	since := time.Now()
	defer r.takePriority()()
	select {
	case r.turn <- struct{}{}:
		defer func() { <-r.turn }()
	case <-ctx.Done():
		return fmt.Errorf("waiting for another replacement: %w", context.Cause(ctx))
	}
	r.node.Log.Info("replacing worker processes")
	if replaced, err := r.replaceEach(ctx, idleFirst(slots), since); err != nil {
		return fmt.Errorf("replaced %d of %d processes: %w", replaced, len(slots), err)
	}
	r.node.Log.Info("worker processes replaced", "took", time.Since(since))
	return nil
}

// replaceEach goes through slots in order. The caller has the turn.
func (r *replacer) replaceEach(ctx context.Context, slots []*slot, since time.Time) (replaced int, err error) {
	bySpec := make(map[*processSpec]*rollout)
	var rollouts []*rollout
	for _, s := range slots {
		ro := bySpec[s.spec]
		if ro == nil {
			ro = newRollout(ctx)
			bySpec[s.spec] = ro
			rollouts = append(rollouts, ro)
		}
		if ro.err != nil {
			continue
		}
		result := s.requestReplacement(ro.ctx, since)
		ro.err = result.err
		if ro.err == nil {
			replaced++
			ro.watch(result.next)
			r.awaitExit(ro.ctx, result.old)
		} else if ctx.Err() != nil || errors.Is(ro.err, errDraining) {
			break
		}
	}
	for _, ro := range rollouts {
		err = errors.Join(err, ro.end())
	}
	return replaced, err
}

// takePriority keeps stuck processes from being replaced until release is called. Such a replacement may be waiting for
// broken code, and must not delay its repair.
func (r *replacer) takePriority() (release func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests++
	if r.preempt != nil {
		r.preempt(errPreempted)
	}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.requests--
	}
}

// idleFirst returns slots with those first that provide nothing. They restore capacity, and try the new code at no risk.
func idleFirst(slots []*slot) []*slot {
	var idle, serving []*slot
	for _, s := range slots {
		if s.snapshot().idle() {
			idle = append(idle, s)
		} else {
			serving = append(serving, s)
		}
	}
	return slices.Concat(idle, serving)
}

// awaitExit waits for a replaced process, which may be nil. An endless stream must neither be cut off nor hold up the other
// slots, so the wait is limited and the process is not.
func (r *replacer) awaitExit(ctx context.Context, old *child) {
	if old == nil {
		return
	}
	limit := time.NewTimer(r.node.Config.DrainTimeout)
	defer limit.Stop()
	select {
	case <-old.done:
	case <-ctx.Done():
	case <-limit.C:
		r.node.Log.Warn("replaced worker process is still running; it ends after its last call", "worker", old.name, "pid", old.pid)
	}
}

// watch replaces the processes that take no more calls, until ctx is done.
func (r *replacer) watch(ctx context.Context, slots func() []*slot) {
	ticker := time.NewTicker(watchPeriod)
	defer ticker.Stop()
	failedAt := make(map[*processSpec]time.Time)
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		for _, s := range slots() {
			if r.node.Draining() || time.Since(failedAt[s.spec]) < maxBackoff {
				continue
			}
			if err := r.replaceIfUseless(ctx, s); err != nil {
				failedAt[s.spec] = time.Now()
			}
		}
	}
}

// replaceIfUseless replaces a slot's process if it lingers, or if canceled calls have held all slots of one of its functions
// for StuckWorkerTimeout.
func (r *replacer) replaceIfUseless(ctx context.Context, s *slot) error {
	c := s.snapshot().current
	if c == nil {
		return nil
	}
	function, lingers := "", c.lingers()
	if age := r.node.Config.StuckWorkerTimeout; age > 0 && !lingers {
		function = c.stuckFunction(age)
	}
	if function == "" && !lingers {
		return nil
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if !r.takeFreeTurn(cancel) {
		return nil
	}
	defer func() { <-r.turn }()
	if lingers {
		r.node.Log.Info("worker process is stopping; starting its successor", "worker", c.name, "pid", c.pid)
	} else {
		r.node.Log.Warn("worker process is stuck in canceled calls; replacing it", "worker", c.name, "pid", c.pid, "function", function)
	}
	ctx, stop := context.WithTimeout(ctx, stuckStartLimit)
	defer stop()
	result := s.requestReplacement(ctx, c.started)
	if result.err != nil {
		r.node.Log.Warn("stuck worker process was not replaced", "worker", c.name, "pid", c.pid, "err", result.err)
	}
	if !lingers { // otherwise the next slot may have no worker meanwhile
		r.awaitExit(ctx, result.old)
	}
	return result.err
}

// takeFreeTurn takes the turn unless replaceAll needs it. That calls preempt to get it back.
func (r *replacer) takeFreeTurn(preempt context.CancelCauseFunc) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.requests > 0 {
		return false
	}
	r.turn <- struct{}{} // free, because only watch takes it without a request
	r.preempt = preempt
	return true
}
