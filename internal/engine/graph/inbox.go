package graph

import "sync"

// An inbox passes finished tasks to the driver, the one goroutine that currently runs the [Scheduler]. It also elects
// the driver: a goroutine that adds a task while there is none becomes the driver.
//
// A driver can resign only while the inbox is empty, and under the same lock, so no task is left without a driver to
// handle it. An inbox holds at most the scheduler's active tasks. It is safe for concurrent use.
type inbox struct {
	mu        sync.Mutex
	hasDriver bool
	ended     []*task  // the finished tasks that the driver has not taken yet
	backing   [2]*task // the initial array of ended, which saves an allocation
}

// open makes the caller the first driver. It must be called before any task starts.
func (in *inbox) open() {
	in.hasDriver = true
	in.ended = in.backing[:0]
}

// put adds a finished task, and reports whether there already was a driver. If not, the caller has become the driver.
func (in *inbox) put(t *task) (hasDriver bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	hasDriver = in.hasDriver
	in.hasDriver = true
	in.ended = append(in.ended, t)
	return hasDriver
}

// take returns the newest task to the driver, or nil if the inbox is empty. If the inbox is empty and resignIfEmpty is
// set, the caller ceases to be the driver.
func (in *inbox) take(resignIfEmpty bool) *task {
	in.mu.Lock()
	defer in.mu.Unlock()
	n := len(in.ended) - 1
	if n < 0 {
		in.hasDriver = !resignIfEmpty
		return nil
	}
	t := in.ended[n]
	in.ended[n] = nil
	in.ended = in.ended[:n]
	return t
}
