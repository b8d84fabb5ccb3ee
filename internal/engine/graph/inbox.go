package graph

import "sync"

// An inbox passes finished tasks to the scheduler's driver, and elects that driver. It holds at most the active tasks.
// It is safe for concurrent use.
type inbox struct {
	mu     sync.Mutex
	driven bool
	ended  []*task
	two    [2]*task // backs ended at first
}

// open makes the caller the first driver.
func (in *inbox) open() {
	in.driven = true
	in.ended = in.two[:0]
}

// put adds a task, and reports whether there is a driver. If not, the caller has become the driver.
func (in *inbox) put(t *task) (driven bool) {
	in.mu.Lock()
	defer in.mu.Unlock()
	driven = in.driven
	in.driven = true
	in.ended = append(in.ended, t)
	return driven
}

// take returns a task, or nil if there is none. If resign is set, the caller then ceases to be the driver.
func (in *inbox) take(resign bool) *task {
	in.mu.Lock()
	defer in.mu.Unlock()
	n := len(in.ended) - 1
	if n < 0 {
		in.driven = !resign
		return nil
	}
	t := in.ended[n]
	in.ended[n] = nil
	in.ended = in.ended[:n]
	return t
}
