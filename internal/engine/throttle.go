package engine

import (
	"context"
	"slices"
	"sync"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// A throttle parks graph commands that hit a load limit, which other commands of the same request may
// have caused. If a function allows 4 concurrent calls, a request with 1,000 of them must slow down,
// not fail. The zero value is ready to use.
type throttle struct {
	mu      sync.Mutex
	running int             // started commands that are not parked
	waiting []chan struct{} // parked commands, in FIFO order
}

// enter records that a command has started.
func (t *throttle) enter() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.running++
}

// leave records that a command has finished, and wakes one waiter.
func (t *throttle) leave() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.running--
	if len(t.waiting) > 0 {
		t.running++
		close(t.waiting[0])
		t.waiting = t.waiting[1:]
	}
}

// wait blocks until another command finishes or ctx is done. It reports false at once if no other
// command is running, because then this request is not the cause.
func (t *throttle) wait(ctx context.Context) bool {
	wake := make(chan struct{})
	t.mu.Lock()
	if t.running < 2 {
		t.mu.Unlock()
		return false
	}
	t.running--
	t.waiting = append(t.waiting, wake)
	t.mu.Unlock()
	select {
	case <-wake:
	case <-ctx.Done():
		t.mu.Lock()
		defer t.mu.Unlock()
		if i := slices.Index(t.waiting, wake); i >= 0 {
			t.waiting = slices.Delete(t.waiting, i, i+1)
			t.running++
		}
	}
	return true
}

// waitForCapacity reports whether to retry a command because err is a load limit that other commands of
// the request may have caused. If so, it first waits for one of them to finish.
func (e *Execution) waitForCapacity(ctx context.Context, err error) bool {
	if e.graph == nil {
		return false
	}
	failure := rpcerr.From(err)
	limit, _ := failure.Details[rpcerr.DetailLimit].(string)
	return failure.Code == rpcerr.ResourceExhausted && failure.Executed != rpcerr.ExecutedYes &&
		rpcerr.IsLoadLimit(limit) && e.graph.throttle.wait(ctx)
}
