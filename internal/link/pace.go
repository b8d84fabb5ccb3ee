package link

import "context"

// PaceBytes is how much a stream should send between calls of [Link.Pace].
const PaceBytes = LargeMessage * 3 / 4

// Pace waits for one write if the queue already holds enough to keep the flusher busy. A stream that filled
// the queue instead would delay other calls, outgrow the queue's reusable memory and evict its own bytes from
// the CPU cache. Waiting only once means that other senders cannot starve it.
func (l *Link) Pace(ctx context.Context) {
	l.mu.Lock()
	if l.queue.total <= 2*flushBytes || !l.flushing {
		l.mu.Unlock()
		return
	}
	freed := l.spaceSignal()
	l.mu.Unlock()
	select {
	case <-freed:
	case <-l.done:
	case <-ctx.Done():
	}
}
