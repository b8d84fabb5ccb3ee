package engine

import (
	"sync"

	"github.com/mpreg/mpreg/internal/engine/job"
)

// A cancelWatch registers a canceled request with the node's watchdog, which logs a function that keeps running after
// its cancellation.
//
// Both a failed graph and a caller that gives up start the watch, and the caller may race with the end of the request.
// So only the first start counts, and a start after finish has no effect. The zero value is ready for concurrent use.
type cancelWatch struct {
	mu       sync.Mutex
	finished bool   // nothing of the request is running any more
	unwatch  func() // ends the watch; nil before the watch starts
}

// start watches the command of j with the given index.
func (w *cancelWatch) start(j *job.Job, index int) {
	unwatch := j.Node.Watchdog.Watch(j.Request.Commands[index].Function, j.Request.Key())
	w.mu.Lock()
	redundant := w.finished || w.unwatch != nil
	if !redundant {
		w.unwatch = unwatch
	}
	w.mu.Unlock()
	if redundant {
		unwatch()
	}
}

// finish records that nothing of the request is running any more, and ends the watch.
func (w *cancelWatch) finish() {
	w.mu.Lock()
	w.finished = true
	unwatch := w.unwatch
	w.mu.Unlock()
	if unwatch != nil {
		unwatch()
	}
}
