package chaos_test

import (
	"context"
	"sync"
)

// A hang makes a function block on one node until its context is done. It is safe for concurrent use.
type hang struct {
	node string

	mu     sync.Mutex
	active bool
	calls  map[string]bool // the ids of the calls that it blocked
}

// begin makes all later executions on the node block.
func (h *hang) begin() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.active = true
	h.calls = make(map[string]bool)
}

// wait blocks if the function hangs on this node. A nil hang never blocks.
func (h *hang) wait(ctx context.Context, node string, w work) error {
	if h == nil || node != h.node || !h.record(callOfKey(w.Key)) {
		return nil
	}
	<-ctx.Done()
	return ctx.Err()
}

// record notes that a call is blocked, and reports false if the hang has not begun.
func (h *hang) record(id string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.active {
		h.calls[id] = true
	}
	return h.active
}

// blocked reports whether the hang blocked a command of the call with this id.
func (h *hang) blocked(id string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.calls[id]
}
