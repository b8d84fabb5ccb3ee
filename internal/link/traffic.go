package link

import (
	"sync"
	"sync/atomic"
)

// Traffic sums the bytes that links have read and written, after compression and before TLS, excluding the
// handshake. Each link counts for itself, so that links on different processors share no counter. The zero value is
// ready to use.
type Traffic struct {
	mu      sync.Mutex
	open    map[*byteCounts]struct{}
	in, out int64 // totals of the links that have ended
}

// byteCounts is the traffic of one link.
type byteCounts struct{ in, out atomic.Int64 }

// Bytes returns the totals.
func (t *Traffic) Bytes() (in, out int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	in, out = t.in, t.out
	for c := range t.open {
		in += c.in.Load()
		out += c.out.Load()
	}
	return in, out
}

// add includes c in the totals.
func (t *Traffic) add(c *byteCounts) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open == nil {
		t.open = make(map[*byteCounts]struct{})
	}
	t.open[c] = struct{}{}
}

// remove stops tracking c, and adds its final values to the totals of the ended links.
func (t *Traffic) remove(c *byteCounts) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.open, c)
	t.in += c.in.Load()
	t.out += c.out.Load()
}
