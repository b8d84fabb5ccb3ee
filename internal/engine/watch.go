package engine

import (
	"sync"

	"github.com/mpreg/mpreg/internal/engine/job"
)

// A cancelWatch has the node log a function that keeps running after its request was canceled. A request is watched
// once, and not after its end. The zero value is ready to use. It is safe for concurrent use.
type cancelWatch struct {
	mu       sync.Mutex
	finished bool
	returned func() // ends the watch; nil before it starts
}

// start watches the command of j with the given index.
func (w *cancelWatch) start(j *job.Job, index int) {
	returned := j.Node.Watchdog.Watch(j.Request.Commands[index].Function, j.Request.Key())
	w.mu.Lock()
	late := w.finished || w.returned != nil
	if !late {
		w.returned = returned
	}
	w.mu.Unlock()
	if late {
		returned()
	}
}

// finish records that nothing of the request is running any more.
func (w *cancelWatch) finish() {
	w.mu.Lock()
	w.finished = true
	returned := w.returned
	w.mu.Unlock()
	if returned != nil {
		returned()
	}
}
