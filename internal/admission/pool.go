package admission

import (
	"sync"
)

// maxIdle limits the idle goroutines of a pool.
const maxIdle = 256

// pool reuses goroutines, because growing a new stack for each request costs more than a handoff.
// It does not limit the running tasks. The zero value is ready to use.
type pool struct {
	running sync.WaitGroup

	mu     sync.Mutex
	idle   []chan Task // LIFO: the most recently used stack is still in the CPU cache
	closed bool
}

// Task is a unit of work for [Controller.Go].
type Task interface{ Work() }

// submit runs t on an idle or new goroutine. It never blocks.
func (p *pool) submit(t Task) {
	p.mu.Lock()
	n := len(p.idle)
	if n == 0 {
		p.mu.Unlock()
		p.running.Go(func() { p.work(t) })
		return
	}
	tasks := p.idle[n-1]
	p.idle = p.idle[:n-1]
	p.mu.Unlock()
	tasks <- t // cannot block: an idle goroutine's buffer is empty
}

// work runs t and the tasks that follow. A task may call runtime.Goexit, because the goroutine is
// not on the idle list while it runs.
func (p *pool) work(t Task) {
	tasks := make(chan Task, 1)
	for t != nil {
		t.Work()
		if !p.park(tasks) {
			return
		}
		t = <-tasks
	}
}

// park puts a goroutine on the idle list. It reports false if the list is full or the pool is
// closed.
func (p *pool) park(tasks chan Task) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.idle) >= maxIdle {
		return false
	}
	p.idle = append(p.idle, tasks)
	return true
}

// close stops the idle goroutines; the others exit after their task. No task may be submitted
// afterwards.
func (p *pool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, tasks := range p.idle {
		close(tasks)
	}
	p.idle = nil
}
