package admission

import "sync"

// A cache keeps the slots and bytes that requests on one stripe have released, for the next requests there. The node
// still counts them as used, so a request that takes them cannot exceed a limit, and writes nothing that other
// processors read.
//
// Caches are used only while the node has room; see [Controller.hasRoom]. Before the controller rejects anything, it
// closes them and takes their contents back, which makes its counts exact.
type cache struct {
	mu      sync.Mutex // acquired after Controller.mu
	open    bool       // changes only under both locks
	surplus counts     // by which those of the controller are too high; zero unless open

	pending sync.WaitGroup // unanswered requests that were admitted while it was open

	_ [72]byte // processors fetch cache lines in pairs
}

// counts has the fields of the same names in a Controller.
type counts struct{ running, bytes, buffered int64 }

// admit takes a slot and size bytes for a request, and reports whether it had them.
func (c *cache) admit(size int64) bool {
	c.mu.Lock()
	ok := c.absorb(counts{running: 1, bytes: size})
	if ok {
		c.pending.Add(1) // under the lock, so that a drain cannot miss it
	}
	c.mu.Unlock()
	return ok
}

// apply takes over a change of the controller's counts. It reports false if the cache is closed or has too little.
func (c *cache) apply(change counts) bool {
	c.mu.Lock()
	ok := c.absorb(change)
	c.mu.Unlock()
	return ok
}

// absorb implements apply. No limit applies to buffered, so its surplus may be negative.
func (c *cache) absorb(change counts) bool {
	s := &c.surplus
	if !c.open || s.running < change.running || s.bytes < change.bytes {
		return false
	}
	s.running -= change.running
	s.bytes -= change.bytes
	s.buffered -= change.buffered
	return true
}

// reopen lets the cache keep what is released.
func (c *cache) reopen() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open = true
}

// close closes the cache and returns its surplus.
func (c *cache) close() counts {
	c.mu.Lock()
	defer c.mu.Unlock()
	surplus := c.surplus
	c.surplus = counts{}
	c.open = false
	return surplus
}
