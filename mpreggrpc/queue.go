package mpreggrpc

import (
	"sync"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/bulk"
)

// maxQueuedBytes is about what gRPC buffers by default. Programs rely on that: they may send
// many messages before the other side receives any.
const maxQueuedBytes = 128 << 10

// A queue passes encoded messages from one goroutine to another. Unlike a channel it is bounded in bytes,
// and its reader takes all waiting messages at once.
type queue struct {
	mu      sync.Mutex
	changed sync.Cond
	waiting *batch // nil if there are no messages
	closed  bool
	single  bool // see init

	// Used only by the reader.
	taken *batch
	next  int // index in taken
}

// init prepares q. single means that the reader pops only one message, and so never releases its batch. Such a queue
// leaves the pool alone. Otherwise each call would drain a batch that a stream has grown, and the next would grow another.
func (q *queue) init(single bool) {
	q.changed.L = &q.mu
	q.single = single
}

// push adds an encoded message, and reports false if the queue is closed. buffer is the pooled memory that holds the
// message, which the queue takes over. If buffer is nil, the message is copied, because the client reuses its memory.
func (q *queue) push(v mpreg.Value, buffer []byte) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.awaitRoom() {
		return false
	}
	if buffer == nil {
		q.waiting.addBorrowed(v)
	} else {
		q.waiting.addOwned(v, buffer)
	}
	return true
}

// pushMessage is like push, but encodes m into the queue's own memory.
func (q *queue) pushMessage(m any) (ok bool, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.awaitRoom() {
		return false, nil
	}
	return true, q.waiting.addMessage(m)
}

// awaitRoom waits until q.waiting can take a message, and wakes the reader. q.mu must be held.
func (q *queue) awaitRoom() bool {
	for q.waiting != nil && q.waiting.size >= maxQueuedBytes && !q.closed {
		q.changed.Wait()
	}
	if q.waiting == nil && !q.closed {
		q.waiting = q.newBatch()
		q.changed.Signal()
	}
	return !q.closed
}

// pop waits for the next message, which is valid until the next call. It reports false if the queue is closed and empty.
func (q *queue) pop() (mpreg.Value, bool) {
	for q.taken == nil || q.next == len(q.taken.values) {
		q.taken.release()
		q.taken = q.take()
		q.next = 0
		if q.taken == nil {
			return mpreg.Value{}, false
		}
	}
	v := q.taken.values[q.next]
	q.taken.values[q.next] = mpreg.Value{}
	q.next++
	return v, true
}

// take waits for messages, and removes them all. It returns nil if the queue is closed and empty.
func (q *queue) take() *batch {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.waiting == nil && !q.closed {
		q.changed.Wait()
	}
	b := q.waiting
	q.waiting = nil
	q.changed.Signal()
	return b
}

// close rejects further messages.
func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.changed.Broadcast()
}

// A batch is a list of encoded messages. Batches are pooled, so that an idle stream holds no memory for them.
type batch struct {
	values  []mpreg.Value
	size    int      // of values, in bytes
	data    []byte   // holds the values that were copied or encoded
	buffers [][]byte // pooled memory that holds other values
}

var batches = sync.Pool{New: func() any { return new(batch) }}

func (q *queue) newBatch() *batch {
	if q.single {
		return new(batch)
	}
	b, _ := batches.Get().(*batch)
	return b
}

func (b *batch) add(v mpreg.Value) {
	b.values = append(b.values, v)
	b.size += len(v.Bytes())
}

func (b *batch) addOwned(v mpreg.Value, buffer []byte) {
	b.buffers = append(b.buffers, buffer)
	b.add(v)
}

func (b *batch) addBorrowed(v mpreg.Value) {
	const maxReused = 64 << 10 // see [mpreg.ReuseItems]
	if data := v.Bytes(); len(data) <= maxReused {
		b.data = append(b.data, data...)
		v = codec.Raw(v.Codec(), b.data[len(b.data)-len(data):])
	}
	b.add(v)
}

func (b *batch) addMessage(m any) (err error) {
	var v mpreg.Value
	if b.data, v, err = appendMessage(b.data, m); err == nil {
		b.add(v)
	}
	return err
}

// release returns b, which may be nil, to the pool. Its values must have been cleared.
func (b *batch) release() {
	if b == nil {
		return
	}
	for _, buffer := range b.buffers {
		bulk.Put(buffer)
	}
	clear(b.buffers)
	if cap(b.data) <= 8*maxQueuedBytes {
		*b = batch{values: b.values[:0], data: b.data[:0], buffers: b.buffers[:0]}
		batches.Put(b)
	}
}
