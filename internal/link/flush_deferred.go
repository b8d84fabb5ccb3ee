package link

import (
	"slices"
	"sync"
)

// deferredFlushes lists the other links that a reader flushes before its next read. For example, a node reads ten
// requests from a client at once and forwards each to the same peer. Deferring the flush of the peer's link turns ten
// writes into one. The messages that one read causes are called a burst.
//
// The list needs a lock because an inline [Task] does not know when the read loop moves to another goroutine, and may
// add to the list afterwards.
type deferredFlushes struct {
	mu    sync.Mutex
	links []*writer
}

// deferFlush makes r flush other before its next read. It reports false if r is not handling input: r may then wait for
// input indefinitely, so the caller must flush other itself.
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

// flushDeferred performs the deferred flushes. The caller must have cleared conn.processing, which stops deferFlush
// from adding to the list.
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
	w.burstFrames = 0 // the threshold for an early write, which grows during a burst
	if w.queue.empty() {
		w.mu.Unlock()
		return
	}
	w.flushBatchAndUnlock()
}
