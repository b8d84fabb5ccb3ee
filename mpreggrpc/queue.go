package mpreggrpc

import (
	"sync"

	"github.com/mpreg/mpreg"
)

// maxQueuedBytes is a little more than gRPC buffers by default. Programs rely on that: they may send
// many messages before the other side receives any.
const maxQueuedBytes = 256 << 10

// A queue passes messages from one goroutine to another. Unlike a channel it is bounded in bytes,
// and its reader takes all waiting messages at once.
type queue struct {
	mu      sync.Mutex
	changed sync.Cond
	waiting []mpreg.Value
	size    int // of waiting
	closed  bool

	// Used only by the reader.
	taken []mpreg.Value
	next  int // index in taken
}

func (q *queue) init() { q.changed.L = &q.mu }

// push waits until the queue has room. It reports false if the queue is closed.
func (q *queue) push(v mpreg.Value) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.size >= maxQueuedBytes && !q.closed {
		q.changed.Wait()
	}
	if q.closed {
		return false
	}
	q.waiting = append(q.waiting, v)
	q.size += len(v.Bytes())
	q.changed.Signal()
	return true
}

// pop waits for the next message. It reports false if the queue is closed and empty.
func (q *queue) pop() (mpreg.Value, bool) {
	if q.next == len(q.taken) && !q.take() {
		return mpreg.Value{}, false
	}
	v := q.taken[q.next]
	q.taken[q.next] = mpreg.Value{}
	q.next++
	return v, true
}

// take waits for messages, and moves them to q.taken.
func (q *queue) take() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.waiting) == 0 && !q.closed {
		q.changed.Wait()
	}
	q.taken, q.waiting = q.waiting, q.taken[:0]
	q.next = 0
	q.size = 0
	q.changed.Signal()
	return len(q.taken) > 0
}

// close rejects further messages.
func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.changed.Broadcast()
}
