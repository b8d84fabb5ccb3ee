package link

import (
	"encoding/binary"
	"iter"

	"github.com/mpreg/mpreg/internal/poison"
)

// LargeMessage is the size in bytes above which a message is queued by reference, because
// copying it would cost more than waiting for the write.
const LargeMessage = 64 << 10

const (
	// overhead is added to the cost of each queued message, so that the queue limit also
	// stops a flood of empty messages.
	overhead = 64

	// maxRetainedArena and maxRetainedMessages limit the memory kept for the next batch.
	maxRetainedArena    = 256 << 10
	maxRetainedMessages = 4096
)

// queue holds pending writes: messages in order, and at most one control frame of each
// kind. It is double-buffered, filling one batch while the other is written, so it does
// not allocate in a steady state.
type queue struct {
	batch           // being filled
	spare batch     // empty; filled next
	total queueCost // cost of the messages of both batches
	bulk  lanes     // large frames, on a framed link

	backlog backlog // bytes in the arenas of both batches

	ping       bool
	wantPong   bool
	pong       []byte // payload of the latest ping; RFC 6455, section 5.5.3, allows ignoring older ones
	closeFrame []byte // written after all messages
}

// batch is a run of messages that are written together.
type batch struct {
	arena     []byte // holds the bytes of small messages, back to back
	copied    int    // bytes in arena and in the full arenas before it
	packStart int    // offset in arena of the last message of packed frames
	msgs      []message
	count     int // messages or, on a framed link, frames
	cost      int
}

type message struct {
	kind    Kind
	data    []byte
	cost    int
	written chan<- struct{} // closed when data is not needed any more; may be nil
}

// queueCost is the cost of queued messages.
type queueCost int

// admits reports whether a message of this cost fits within limit. An empty queue admits
// any message; otherwise one above the limit could never be sent.
func (t queueCost) admits(cost, limit int) bool {
	return t == 0 || int(t)+cost <= limit
}

// nextArena starts a new arena if a large one has no space for a message of size bytes. Messages
// keep their arena alive, so growing it further would multiply the queue's memory.
func (b *batch) nextArena(size int) {
	if cap(b.arena) >= maxRetainedArena && size > cap(b.arena)-len(b.arena) {
		b.arena = make([]byte, 0, max(size, maxRetainedArena))
	}
}

// countCopy accounts for n more bytes in the arena.
func (q *queue) countCopy(n int) {
	q.copied += n
	q.backlog.add(n)
}

// addCopy appends a copy of a message.
func (q *queue) addCopy(kind Kind, data []byte) {
	q.nextArena(len(data))
	at := len(q.arena)
	q.arena = append(q.arena, data...)
	q.countCopy(len(data))
	q.addRef(kind, q.arena[at:len(q.arena):len(q.arena)], nil)
}

// addRef appends a message without copying its bytes.
func (q *queue) addRef(kind Kind, data []byte, written chan<- struct{}) {
	q.msgs = append(q.msgs, message{kind: kind, data: data, written: written})
	q.charge(len(data) + overhead)
}

// charge counts a message, or a frame, that was added to the last message.
func (q *queue) charge(cost int) {
	q.count++
	q.msgs[len(q.msgs)-1].cost += cost
	q.cost += cost
	q.total += queueCost(cost)
}

// pack appends a length-prefixed frame to the last message, or to a new one if that is
// full. A message stays contiguous even when arena grows, so it can be written as is.
func (q *queue) pack(parts [][]byte, size int) {
	if n, space := len(q.msgs), binary.MaxVarintLen32+size; n == 0 || len(q.msgs[n-1].data)+space > packBytes {
		q.nextArena(max(space, packBytes))
		q.msgs = append(q.msgs, message{kind: Binary})
		q.packStart = len(q.arena)
	}
	before := len(q.arena)
	q.arena = binary.AppendUvarint(q.arena, uint64(size))
	for _, p := range parts {
		q.arena = append(q.arena, p...)
	}
	q.msgs[len(q.msgs)-1].data = q.arena[q.packStart:len(q.arena):len(q.arena)]
	q.countCopy(len(q.arena) - before)
	q.charge(size + overhead)
}

func (q *queue) empty() bool {
	return len(q.msgs) == 0 && len(q.bulk.waiting) == 0 && !q.ping && !q.wantPong && q.closeFrame == nil
}

// takeClose returns the close frame, or nil while lanes wait.
func (q *queue) takeClose() []byte {
	if len(q.bulk.waiting) > 0 {
		return nil
	}
	closeFrame := q.closeFrame
	q.closeFrame = nil
	return closeFrame
}

// inlinable reports whether the queue holds only messages that fit in the websocket's
// buffers, even if they are incompressible.
func (q *queue) inlinable() bool {
	return q.cost <= frameBuffer/2 && len(q.bulk.waiting) == 0 && !q.ping && !q.wantPong && q.closeFrame == nil
}

// takePong returns the payload of the pending pong, or nil if there is none.
func (q *queue) takePong() []byte {
	if !q.wantPong {
		return nil
	}
	q.wantPong = false
	return append([]byte{}, q.pong...)
}

// take swaps the batches and returns the filled one for writing.
func (q *queue) take() batch {
	b := q.batch
	q.batch, q.spare = q.spare, batch{}
	return b
}

// recycle keeps a written batch for reuse.
func (q *queue) recycle(b batch) {
	q.backlog.add(-b.copied)
	poison.Bytes(b.arena)
	clear(b.msgs) // do not retain large messages
	if cap(b.arena) <= maxRetainedArena && cap(b.msgs) <= maxRetainedMessages {
		q.spare = batch{arena: b.arena[:0], msgs: b.msgs[:0]}
	}
}

// drop drops the messages that the flusher has not taken.
func (q *queue) drop() {
	q.total -= queueCost(q.cost)
	q.backlog.add(-q.copied)
	q.batch = batch{}
	q.bulk.drop()
}

// parts cuts a batch into runs of messages. Each run costs at least bytes, except that
// the last may cost less.
func (b batch) parts(bytes int) iter.Seq[batch] {
	return func(yield func(batch) bool) {
		part, from := batch{}, 0
		for i, m := range b.msgs {
			part.cost += m.cost
			if part.cost < bytes && i < len(b.msgs)-1 {
				continue
			}
			part.msgs = b.msgs[from : i+1]
			if !yield(part) {
				return
			}
			part, from = batch{}, i+1
		}
	}
}
