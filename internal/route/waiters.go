package route

import (
	"sync"
	"sync/atomic"

	"github.com/mpreg/mpreg/internal/wire"
)

// Waiters wakes calls that are waiting for a function to be offered. With no waiters, the
// common case, an update costs one atomic load. A function name is retained only while a
// call waits for it, because callers choose the names. The zero value is ready to use. It
// is safe for concurrent use.
type Waiters struct {
	waiting atomic.Int64

	mu         sync.Mutex
	byFunction map[string]*waitEntry // only functions with waiters
}

// waitEntry tracks the calls that wait for one function.
type waitEntry struct {
	waiting int
	anyNode int           // calls that any new node should wake
	change  chan struct{} // closed on the next change; created on demand
}

// Add registers a call that waits for function. Set anyNode if a node could serve the
// call without listing the function, because the call names a node or the function is
// built in. The caller must later call Remove with the same arguments. To avoid missed
// wakeups, call Next before each lookup.
func (w *Waiters) Add(function string, anyNode bool) {
	w.waiting.Add(1)
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byFunction == nil {
		w.byFunction = make(map[string]*waitEntry)
	}
	if w.byFunction[function] == nil {
		w.byFunction[function] = new(waitEntry)
	}
	w.byFunction[function].waiting++
	if anyNode {
		w.byFunction[function].anyNode++
	}
}

// Remove unregisters a call.
func (w *Waiters) Remove(function string, anyNode bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := w.byFunction[function]
	n.waiting--
	if n.waiting == 0 {
		delete(w.byFunction, function)
	}
	if anyNode {
		n.anyNode--
	}
	w.waiting.Add(-1)
}

// Next returns a channel that is closed when the function may have a new offer, which need not match the call's locs.
// The removal of a remote offer may go unnoticed. The caller must be registered with Add.
func (w *Waiters) Next(function string) <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := w.byFunction[function]
	if n.change == nil {
		n.change = make(chan struct{})
	}
	return n.change
}

// wake wakes the calls that wait for a function.
func (w *Waiters) wake(function string) {
	if w.waiting.Load() == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.byFunction[function].wake()
}

// wake wakes the entry's calls. n may be nil.
func (n *waitEntry) wake() {
	if n != nil && n.change != nil {
		close(n.change)
		n.change = nil
	}
}

// wakeNode wakes the calls that wait for any node or for a function in c.
func (w *Waiters) wakeNode(c *wire.Catalog) {
	if w.waiting.Load() == 0 || c == nil {
		return
	}
	w.wakeIf(func(n *waitEntry) bool { return n.anyNode > 0 })
	for i := range c.Functions {
		w.wake(c.Functions[i].Name)
	}
}

// wakeAll wakes all waiting calls.
func (w *Waiters) wakeAll() {
	if w.waiting.Load() > 0 {
		w.wakeIf(func(*waitEntry) bool { return true })
	}
}

func (w *Waiters) wakeIf(match func(*waitEntry) bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range w.byFunction {
		if match(n) {
			n.wake()
		}
	}
}
