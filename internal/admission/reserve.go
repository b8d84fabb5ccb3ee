package admission

import "sync"

// A reserve keeps the slots and bytes that requests on one stripe have released, for the next requests there. The node
// still counts them as used, so a request that takes them cannot exceed a limit, and writes nothing that other
// processors read.
//
// Reserves are used only while the node has room; see [Controller.hasRoom]. Before the controller rejects anything, it
// closes them and takes their contents back, which makes its counts exact.
type reserve struct {
	mu      sync.Mutex // acquired after Controller.mu
	open    bool       // changes only under both locks
	surplus counts     // by which those of the controller are too high; zero unless open

	pending sync.WaitGroup // unanswered requests that were admitted while it was open

	_ [72]byte // processors fetch cache lines in pairs
}

// counts has the fields of the same names in a Controller.
type counts struct{ running, bytes, buffered int64 }

// admit takes a slot and size bytes for a request, and reports whether it had them.
func (r *reserve) admit(size int64) bool {
	r.mu.Lock()
	ok := r.absorb(counts{running: 1, bytes: size})
	if ok {
		r.pending.Add(1) // under the lock, so that a drain cannot miss it
	}
	r.mu.Unlock()
	return ok
}

// apply takes over a change of the controller's counts. It reports false if the reserve is closed or has too little.
func (r *reserve) apply(change counts) bool {
	r.mu.Lock()
	ok := r.absorb(change)
	r.mu.Unlock()
	return ok
}

// absorb implements apply. No limit applies to buffered, so its surplus may be negative.
func (r *reserve) absorb(change counts) bool {
	s := &r.surplus
	if !r.open || s.running < change.running || s.bytes < change.bytes {
		return false
	}
	s.running -= change.running
	s.bytes -= change.bytes
	s.buffered -= change.buffered
	return true
}

// reopen lets the reserve keep what is released.
func (r *reserve) reopen() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.open = true
}

// close closes the reserve and returns its surplus.
func (r *reserve) close() counts {
	r.mu.Lock()
	defer r.mu.Unlock()
	surplus := r.surplus
	r.surplus = counts{}
	r.open = false
	return surplus
}
