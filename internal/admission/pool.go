package admission

import (
	"sync"
	"sync/atomic"

	"github.com/mpreg/mpreg/internal/observe"
)

// maxIdle limits the idle goroutines of a pool.
const maxIdle = 256

// pool reuses goroutines, because growing a new stack for each request costs more than a handoff.
// It does not limit the running tasks.
//
// Each stripe has a list of idle goroutines. A processor tries the following stripes if its own list is empty or full.
// Under load, all processors end up at the same few lists, so they also skip a locked list instead of waiting for it.
// At worst, that starts or ends a goroutine needlessly.
type pool struct {
	idle    []idleList // indexed by stripe
	running sync.WaitGroup
}

// Task is a unit of work for [Controller.Go].
type Task interface{ Work() }

// A worker is a goroutine of a pool. It is unrelated to the external workers that provide functions.
type worker struct {
	tasks  chan Task // capacity 1
	stripe int       // the stripe on which the latest task was submitted
}

// submit runs t on an idle or new goroutine. It never blocks.
func (p *pool) submit(t Task) {
	stripe := observe.Stripe()
	for i := range p.idle {
		if w := p.list(stripe + i).pop(); w != nil {
			w.stripe = stripe
			w.tasks <- t // cannot block: an idle goroutine's buffer is empty
			return
		}
	}
	p.running.Go(func() { p.work(t, stripe) })
}

// list returns the idle list of a stripe, wrapping around. The number of stripes is a power of two.
func (p *pool) list(stripe int) *idleList { return &p.idle[stripe&(len(p.idle)-1)] }

// work runs t and the tasks that follow. A task may call runtime.Goexit, because the goroutine is
// not on an idle list while it runs.
func (p *pool) work(t Task, stripe int) {
	w := &worker{tasks: make(chan Task, 1), stripe: stripe}
	for t != nil {
		t.Work()
		if !p.park(w) {
			return
		}
		t = <-w.tasks
	}
}

// park puts w on an idle list. It reports false if no list accepts w, whose goroutine must then exit.
func (p *pool) park(w *worker) bool {
	for i := range p.idle {
		if p.list(w.stripe + i).push(w) {
			return true
		}
	}
	return false
}

// close stops the idle goroutines; the others exit after their task. No task may be submitted
// afterwards.
func (p *pool) close() {
	for i := range p.idle {
		p.idle[i].close()
	}
}

// An idleList holds the idle goroutines of one stripe. The zero value is empty.
type idleList struct {
	size atomic.Int32 // len(workers), so that an empty or full list can be skipped without the lock

	mu      sync.Mutex
	closed  bool
	workers []*worker // LIFO: the most recently used stack is still in the CPU cache

	_ [88]byte // padding against false sharing; processors fetch cache lines in pairs
}

// idleShare is the capacity of an idleList.
var idleShare = maxIdle / observe.Stripes()

// pop removes a worker. It returns nil if the list is empty or locked.
func (l *idleList) pop() (w *worker) {
	if l.size.Load() == 0 || !l.mu.TryLock() {
		return nil
	}
	if last := len(l.workers) - 1; last >= 0 {
		w = l.workers[last]
		l.workers = l.workers[:last]
		l.size.Add(-1)
	}
	l.mu.Unlock()
	return w
}

// push adds a worker. It reports false if the list is full, locked or closed.
func (l *idleList) push(w *worker) bool {
	if int(l.size.Load()) == idleShare || !l.mu.TryLock() {
		return false
	}
	ok := !l.closed && len(l.workers) < idleShare
	if ok {
		l.workers = append(l.workers, w)
		l.size.Add(1)
	}
	l.mu.Unlock()
	return ok
}

func (l *idleList) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	for _, w := range l.workers {
		close(w.tasks)
	}
	l.workers = nil
	l.size.Store(0)
}
