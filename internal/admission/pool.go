package admission

import (
	"sync"
)

// maxIdle bounds the goroutines of a pool that wait for work.
const maxIdle = 256

// pool runs requests in goroutines that it uses again. A new goroutine would have to grow
// its stack for each request, which takes longer than to hand the request to a goroutine
// that has grown its stack before. The pool has as many goroutines as requests run, and some
// that are idle. The zero pool is ready.
type pool struct {
	running sync.WaitGroup

	mu     sync.Mutex
	idle   []chan Task // the goroutine that became idle last is used first: its stack is in the cache
	closed bool
}

// Task is what a goroutine of a pool runs.
type Task interface{ Work() }

// do runs t in a goroutine of the pool. It never waits.
func (w *pool) do(t Task) {
	w.mu.Lock()
	n := len(w.idle)
	if n == 0 {
		w.mu.Unlock()
		w.running.Go(func() { w.work(t) })
		return
	}
	tasks := w.idle[n-1]
	w.idle = w.idle[:n-1]
	w.mu.Unlock()
	tasks <- t // has room: an idle goroutine has no other task
}

// work is the life of a goroutine of the pool: it runs t and then the tasks that it gets. A
// task that ends its goroutine ends all of this. That does no harm, because the goroutine
// is not idle at that time.
func (w *pool) work(t Task) {
	tasks := make(chan Task, 1)
	for t != nil {
		t.Work()
		if !w.idles(tasks) {
			return
		}
		t = <-tasks
	}
}

// idles makes the goroutine that reads tasks idle, and reports whether it did. It does not if
// enough others are idle, or if the pool is closed.
func (w *pool) idles(tasks chan Task) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed || len(w.idle) >= maxIdle {
		return false
	}
	w.idle = append(w.idle, tasks)
	return true
}

// close ends the goroutines that are idle, and lets the others end after their task. The
// pool gets no more tasks.
func (w *pool) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
	for _, tasks := range w.idle {
		close(tasks)
	}
	w.idle = nil
}
