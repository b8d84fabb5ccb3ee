package link

import (
	"encoding/binary"
	"slices"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg/internal/wire"
)

// maxActiveLanes is how many large frames are interleaved. Others wait: more lanes would
// delay every frame and cost the peer more memory.
const maxActiveLanes = 8

// lanes is the queue of large frames. The first maxActiveLanes are written round-robin,
// one chunk at a time.
type lanes struct {
	waiting   []*lane
	total     queueCost // cost of the frames whose last chunk is not written
	lastID    uint64
	peerLimit int // limit on the total size of active frames; 0 if unknown
}

// active returns the number of lanes in the rotation. Their frames must fit within the
// peer's memory limit together, or it discards them.
func (q *lanes) active() int {
	n, sum := 0, 0
	for n < min(len(q.waiting), maxActiveLanes) {
		if sum += q.waiting[n].size; n > 0 && q.peerLimit > 0 && sum > q.peerLimit {
			break
		}
		n++
	}
	return n
}

// lane is an outbound large frame.
type lane struct {
	id      uint64
	size    int
	rest    [][]byte        // bytes that were not handed to the flusher yet
	left    int             // bytes in rest
	started bool            // a chunk was handed to the flusher
	written chan<- struct{} // closed when the last chunk is written; may be nil
}

// chunk is a part of a large frame, which the flusher writes at once.
type chunk struct {
	lane  *lane
	head  []byte
	parts [][]byte
	last  bool
}

func (q *lanes) add(parts [][]byte, size int, written chan<- struct{}) *lane {
	q.lastID++
	ln := &lane{id: q.lastID, size: size, rest: parts, left: size, written: written}
	q.waiting = append(q.waiting, ln)
	q.total += queueCost(size + overhead)
	return ln
}

// next fills c with the next chunk in the rotation, reusing c's buffers. It returns false
// if there is no lane.
func (q *lanes) next(c *chunk) bool {
	if len(q.waiting) == 0 {
		return false
	}
	ln := q.waiting[0]
	size := min(ln.left, chunkBytes)
	c.lane, c.last = ln, size == ln.left
	c.encode(size)
	if c.last {
		q.waiting = slices.Delete(q.waiting, 0, 1)
	} else {
		active := q.waiting[:q.active()]
		copy(active, active[1:])
		active[len(active)-1] = ln
	}
	return true
}

// encode moves size bytes of the lane into the chunk, and builds the length prefix and
// header of its CHUNK frame.
func (c *chunk) encode(size int) {
	ln := c.lane
	h := wire.FrameHeader{Kind: wire.KindChunk, ID: ln.id}
	if c.last {
		h.Flags |= wire.FlagLast
	}
	if !ln.started {
		h.Flags |= wire.FlagFirst
	}
	var buf [maxChunkHeader]byte
	head := wire.AppendFrameHeader(buf[:0], h)
	if !ln.started {
		head = binary.AppendUvarint(head, uint64(ln.size))
	}
	c.head = binary.AppendUvarint(c.head[:0], uint64(len(head)+size))
	c.head = append(c.head, head...)
	c.parts = c.parts[:0]
	for ln.started, ln.left = true, ln.left-size; size > 0; {
		p := ln.rest[0]
		if len(p) > size {
			ln.rest[0], p = p[size:], p[:size]
		} else {
			ln.rest = ln.rest[1:]
		}
		c.parts = append(c.parts, p)
		size -= len(p)
	}
}

// writeTo writes the chunk as a websocket message. A server's bytes are not copied; a
// client's are, because they need a mask.
func (c *chunk) writeTo(ws *websocket.Conn) error {
	w, err := ws.NextWriter(websocket.BinaryMessage)
	if err != nil {
		return err
	}
	if _, err := w.Write(c.head); err != nil {
		return err
	}
	for _, p := range c.parts {
		if _, err := w.Write(p); err != nil {
			return err
		}
	}
	return w.Close()
}

// wrote records that a chunk from next was written, and reports whether that freed queue capacity.
func (q *lanes) wrote(c *chunk) bool {
	clear(c.parts) // do not retain the sender's memory
	ln, last := c.lane, c.last
	c.lane = nil
	if !last {
		return false
	}
	q.total -= queueCost(ln.size + overhead)
	if ln.written != nil {
		close(ln.written)
	}
	return true
}

// remove drops a lane that has chunks left. It returns false if the lane has none.
func (q *lanes) remove(ln *lane) bool {
	i := slices.Index(q.waiting, ln)
	if i < 0 {
		return false
	}
	q.waiting = slices.Delete(q.waiting, i, i+1)
	q.total -= queueCost(ln.size + overhead)
	return true
}

func (q *lanes) drop() {
	for _, ln := range q.waiting {
		q.total -= queueCost(ln.size + overhead)
	}
	q.waiting = nil
}
