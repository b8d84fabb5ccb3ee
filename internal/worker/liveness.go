package worker

import (
	"maps"
	"slices"
	"time"
)

// LastReceived returns when the worker last sent anything, such as a reply to a ping.
func (w *Worker) LastReceived() time.Time { return w.link.LastReceived() }

// PendingCalls returns the IDs of the worker's calls whose callers are still waiting.
func (w *Worker) PendingCalls() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Collect(maps.Keys(w.calls))
}

// HasServed reports whether the worker has responded to any call.
func (w *Worker) HasServed() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.served
}

// LeftAt returns when the worker said that it is stopping, or nil if it has not, or has registered since.
func (w *Worker) LeftAt() *time.Time { return w.leftAt.Load() }

// SetUnresponsive sets whether new calls prefer the node's other workers to this one.
func (w *Worker) SetUnresponsive(unresponsive bool) { w.routing.SetSuspect(unresponsive) }

// Abort closes the worker's link immediately. Its calls fail with cause, and may have run.
func (w *Worker) Abort(cause error) { w.link.Abort(cause) }
