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

// TrackCalls returns a function that reports whether any call has ended before the worker's link did. It must be
// called while the worker is connected.
func (w *Worker) TrackCalls() (served func() bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	unfinished := w.calls // Pool.Disconnect leaves the lost calls in this map
	return func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.lastID > uint64(len(unfinished))
	}
}

// SetUnresponsive sets whether new calls prefer the node's other workers to this one.
func (w *Worker) SetUnresponsive(unresponsive bool) { w.unresponsive.Store(unresponsive) }

// Abort closes the worker's link immediately. Its calls fail with cause, and may have run.
func (w *Worker) Abort(cause error) { w.link.Abort(cause) }
