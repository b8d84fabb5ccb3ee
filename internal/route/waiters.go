package route

import (
	"sync"
	"sync/atomic"

	"github.com/mpreg/mpreg/internal/wire"
)

// Arrivals wakes calls that wait for a node that can run them, when there is a new
// offer of their function. Most of the time no call waits, and then a change costs one
// load. Arrivals keeps the name of a function only as long as a call waits for it,
// because callers may make names up. The zero Arrivals are ready. It is safe for
// concurrent use.
type Arrivals struct {
	waiting atomic.Int64

	mu   sync.Mutex
	next map[string]*arrival // by function for which a call waits
}

// arrival is the next change of the offers of a function.
type arrival struct {
	waiting int
	nodes   int           // how many of the calls wait for a node too, whatever it offers
	change  chan struct{} // closed by the change; nil if no call has asked for it since the last one
}

// Join registers a call that waits for a function. node is whether any node may be what the
// call waits for, although its catalog does not list the function: the call names a node, or
// every node has the function. The call has to Leave later, with the same arguments. It
// misses no change after Join if it first asks for the Next change and then looks for a
// node.
func (a *Arrivals) Join(function string, node bool) {
	a.waiting.Add(1)
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.next == nil {
		a.next = make(map[string]*arrival)
	}
	if a.next[function] == nil {
		a.next[function] = new(arrival)
	}
	a.next[function].waiting++
	if node {
		a.next[function].nodes++
	}
}

// Leave removes a call that has joined.
func (a *Arrivals) Leave(function string, node bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	n := a.next[function]
	if n.waiting--; n.waiting == 0 {
		delete(a.next, function)
	}
	if node {
		n.nodes--
	}
	a.waiting.Add(-1)
}

// Next returns a channel that the next change of the function's offers closes. The call
// must have joined.
func (a *Arrivals) Next(function string) <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	n := a.next[function]
	if n.change == nil {
		n.change = make(chan struct{})
	}
	return n.change
}

// wake wakes the calls that wait for a function.
func (a *Arrivals) wake(function string) {
	if a.waiting.Load() == 0 {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.next[function].wake()
}

func (n *arrival) wake() {
	if n != nil && n.change != nil {
		close(n.change)
		n.change = nil
	}
}

// wakeNode wakes the calls that wait for a node with this catalog, or for a function in it.
func (a *Arrivals) wakeNode(c *wire.Catalog) {
	if a.waiting.Load() == 0 || c == nil {
		return
	}
	a.wakeIf(func(n *arrival) bool { return n.nodes > 0 })
	for i := range c.Functions {
		a.wake(c.Functions[i].Name)
	}
}

// wakeAll wakes all calls that wait.
func (a *Arrivals) wakeAll() {
	if a.waiting.Load() > 0 {
		a.wakeIf(func(*arrival) bool { return true })
	}
}

func (a *Arrivals) wakeIf(concerned func(*arrival) bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, n := range a.next {
		if concerned(n) {
			n.wake()
		}
	}
}
