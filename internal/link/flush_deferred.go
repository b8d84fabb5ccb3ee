package link

import (
	"slices"
	"sync"
)

// deferredFlushes are the other links that a reader flushes before its next read. It needs a lock because a task
// does not know when it loses the read loop.
type deferredFlushes struct {
	mu    sync.Mutex
	links []*writer
}

// deferFlush has r flush other, and reports false if r is not busy.
func (r *reader) deferFlush(other *writer) bool {
	d := &r.deferred
	d.mu.Lock()
	defer d.mu.Unlock()
	if !r.conn.processing.Load() {
		return false
	}
	if !slices.Contains(d.links, other) {
		d.links = append(d.links, other)
	}
	return true
}

// flushDeferred performs the flushes of other links. The reader has cleared processing.
func (r *reader) flushDeferred() {
	d := &r.deferred
	d.mu.Lock()
	links := d.links
	d.links = links[:0] // nothing is added until this reader is busy again
	d.mu.Unlock()
	for i, other := range links {
		links[i] = nil
		other.endBurst()
	}
}

// endBurst flushes what a reader has left in the queue.
func (w *writer) endBurst() {
	w.mu.Lock()
	w.burstFrames = 0
	if w.queue.empty() {
		w.mu.Unlock()
		return
	}
	w.flushBatchAndUnlock()
}
