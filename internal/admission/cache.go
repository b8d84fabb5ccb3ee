package admission

import "sync"

// A cache keeps the slots and bytes that requests on one stripe have released, for the next requests on that stripe.
// The controller still counts the cache's contents as used. So a request that is served from the cache cannot exceed a
// limit, and writes no memory that other processors read.
//
// For example, three requests run and two finish. Controller.running stays at 3 and the cache has a surplus of 2, from
// which the next two requests take their slots.
//
// Caches admit requests only while the node has ample capacity; see [Controller.hasAmpleCapacity]. Before the
// controller rejects anything, it closes the caches and takes their contents back, which makes its counts exact.
type cache struct {
	mu sync.Mutex // acquired after Controller.mu
	// open reports whether the cache is in use. It changes only under both mu and Controller.mu.
	open bool
	// surplus is the cache's contents: the amounts by which the controller's counts are too high. It is zero unless
	// open.
	surplus counts

	// pending counts the unanswered requests that were admitted while the cache was open. A drain waits for them.
	pending sync.WaitGroup

	_ [72]byte // padding against false sharing; processors fetch cache lines in pairs
}

// counts holds amounts of Controller.running, Controller.bytes and Controller.buffered.
type counts struct{ running, bytes, buffered int64 }

// admit takes a slot and size bytes for a request, and reports whether the cache had both.
func (c *cache) admit(size int64) bool {
	c.mu.Lock()
	ok := c.applyLocked(counts{running: 1, bytes: size})
	if ok {
		c.pending.Add(1) // under the lock, so that a drain cannot miss it
	}
	c.mu.Unlock()
	return ok
}

// apply records a change of usage in the cache instead of in the controller's counts. A positive change takes from the
// surplus, and a negative change adds to it. If the cache is closed or has too little, apply does nothing and reports
// false.
func (c *cache) apply(change counts) bool {
	c.mu.Lock()
	ok := c.applyLocked(change)
	c.mu.Unlock()
	return ok
}

// applyLocked is apply for a caller that holds mu. No limit applies to buffered, so its surplus may be negative.
func (c *cache) applyLocked(change counts) bool {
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
