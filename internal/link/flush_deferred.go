package link

import (
	"slices"
	"sync"
)

// deferredFlushes are the other links that a reader flushes before its next read. It needs a lock because a task
// does not know when it loses the read loop.
type deferredFlushes struct {
	mu    sync.Mutex
	links []*Link
}

// deferFlush has l's reader flush other, and reports false if that reader is not busy.
func (l *Link) deferFlush(other *Link) bool {
	d := &l.reader.deferred
	d.mu.Lock()
	defer d.mu.Unlock()
	if !l.conn.processing.Load() {
		return false
	}
	if !slices.Contains(d.links, other) {
		d.links = append(d.links, other)
	}
	return true
}

// flushDeferred performs the flushes of other links. The reader has cleared processing.
func (l *Link) flushDeferred() {
	d := &l.reader.deferred
	d.mu.Lock()
	links := d.links
	d.links = links[:0] // nothing is added until this reader is busy again
	d.mu.Unlock()
	for i, other := range links {
		links[i] = nil
		other.mu.Lock()
		other.endBurst()
	}
}

// beforeRead performs the flushes deferred to the reader, which has cleared processing.
func (l *Link) beforeRead() {
	l.flushDeferred()
	l.mu.Lock()
	l.endBurst()
}

// endBurst flushes what a reader has left in the queue. It releases mu, which must be held.
func (l *Link) endBurst() {
	l.burstFrames = 0
	if l.queue.empty() {
		l.mu.Unlock()
		return
	}
	l.flushFromReader()
}
