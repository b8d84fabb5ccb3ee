package link

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

const (
	// maxLanes is how many lanes a peer may have open.
	maxLanes = 64

	// lanesFactor times MaxMessage limits the memory of all lanes of a link. This excludes
	// the segments of frames with a contiguous buffer, which take up to an eighth of
	// MaxMessage.
	lanesFactor = 2

	// laneHead is how many bytes of an oversized frame are kept for Handler.Oversized.
	// They are too few to count against the memory limit.
	laneHead = 4 << 10
)

// assembler reassembles large frames from chunks. The chunks of one frame share an ID, called its lane, and chunks of
// different lanes may be interleaved. The first chunk announces the size of the frame and opens the lane. The last
// chunk, or an abort, closes the lane.
//
// The read loop never waits for memory. So a frame is discarded if it exceeds the size limit, if the open lanes
// together would use too much memory, or if the Meter rejects it. The start of a discarded frame is reported once, so
// that the link's owner can fail the right call. The remaining chunks are only counted, and the link stays open unless
// they add up to more than oversizeFactor times the size limit.
type assembler struct {
	h        Handler
	meter    Meter
	limit    int64            // maximum frame size in bytes
	overrun  func(size int64) // closes the link after too much of one frame was discarded
	open     map[uint64]*inboundLane
	reserved int64        // bytes reserved by all open lanes
	run      func(func()) // runs a function in a goroutine that the link waits for
}

// inboundLane is a lane opened by the peer.
type inboundLane struct {
	total     uint64 // announced frame size
	received  uint64
	frame     *Large // the data received so far; nil if the frame is being discarded
	upload    Upload // accounts for frame
	rejection error  // why upload could not grow
	head      []byte // the start of a discarded frame, kept until the frame is reported
	reported  bool   // the frame was reported as oversized or rejected
}

// chunkFrame is a parsed CHUNK frame.
type chunkFrame struct {
	lane               uint64
	first, last, abort bool
	total              uint64 // size of the whole frame; first chunk only
	head               int    // header length
	body               []byte
}

// parseChunk parses a CHUNK frame.
func parseChunk(frame []byte) (c chunkFrame, err error) {
	flags := frame[1]
	c.first = flags&wire.FlagFirst != 0
	c.last = flags&wire.FlagLast != 0
	c.abort = flags&wire.FlagAbort != 0
	id, n := binary.Uvarint(frame[2:])
	if n <= 0 {
		return c, errors.New("chunk: invalid lane varint")
	}
	c.lane = id
	c.head = 2 + n
	if c.first && !c.abort {
		total, n := binary.Uvarint(frame[c.head:])
		if n <= 0 || total < minFrame {
			return c, fmt.Errorf("lane %d: first chunk has no valid frame size", id)
		}
		c.total = total
		c.head += n
	}
	c.body = frame[c.head:]
	return c, nil
}

// chunk handles a CHUNK frame of at least minFrame bytes. It returns an error for an invalid header or a nested chunk.
// A chunk that is inconsistent with its lane goes to Handler.Malformed instead.
func (a *assembler) chunk(frame []byte) error {
	c, err := parseChunk(frame)
	if err != nil {
		return err
	}
	if c.abort {
		a.closeLane(c.lane)
		return nil
	}
	if c.first {
		if in := a.open[c.lane]; in != nil {
			a.fail(c.lane, in.prefix(nil), fmt.Errorf("lane %d: new frame started before the last one ended; partial frame dropped", c.lane))
		}
		a.openLane(c)
	}
	in := a.open[c.lane]
	if in == nil {
		return nil // a discarded frame or an unknown lane; both are safe to ignore
	}
	in.received += uint64(len(c.body))
	if err := in.check(len(c.body), c.last); err != nil {
		a.fail(c.lane, in.prefix(c.body), fmt.Errorf("lane %d dropped: %w", c.lane, err))
		return nil
	}
	a.add(in, c.body)
	if c.last {
		return a.finish(c.lane, in)
	}
	return nil
}

// fail closes a lane with inconsistent chunks and reports its frame to the Handler.
func (a *assembler) fail(lane uint64, prefix []byte, err error) {
	a.h.Malformed(prefix, err)
	a.closeLane(lane)
}

// prefix returns the start of the lane's frame for an error report, or nil if the frame was already reported. next is
// the body of the chunk being handled, which is the start of the frame if nothing has been stored yet.
func (in *inboundLane) prefix(next []byte) []byte {
	switch {
	case in.reported:
		return nil
	case in.frame != nil && in.frame.size > 0:
		return in.frame.Head()[:min(in.frame.size, laneHead)]
	case len(in.head) > 0:
		return in.head
	default:
		return next
	}
}

// openLane opens a lane, or rejects the frame if too many are open.
func (a *assembler) openLane(c chunkFrame) {
	if len(a.open) >= maxLanes {
		a.h.Oversized(LargeFrame, c.body, clampToInt64(c.total))
		return
	}
	if a.open == nil {
		a.open = make(map[uint64]*inboundLane)
	}
	in := &inboundLane{total: c.total}
	if c.total <= uint64(min(a.limit, math.MaxInt)) {
		in.frame = &Large{total: int(c.total), began: time.Now()}
		in.upload = beginUpload(a.meter, c.body)
	}
	a.open[c.lane] = in
}

// check returns an error if a chunk of size bytes does not fit its lane.
func (in *inboundLane) check(size int, last bool) error {
	switch {
	case size > LargeMessage:
		return fmt.Errorf("chunk of %d bytes exceeds the limit of %d", size, LargeMessage)
	case in.received > in.total:
		return fmt.Errorf("received %d bytes, but %d were declared", in.received, in.total)
	case last && in.received < in.total:
		return fmt.Errorf("frame ended after %d of %d declared bytes", in.received, in.total)
	}
	return nil
}

// add stores the body of a chunk. Only the prefix of an oversized frame is kept.
func (a *assembler) add(in *inboundLane, body []byte) {
	if in.frame != nil && !a.reserve(in, len(body)) {
		if in.frame.size > 0 {
			in.appendHead(in.frame.Head()[:min(in.frame.size, laneHead)])
		}
		a.drop(in)
	}
	if in.frame != nil {
		in.frame.add(body)
		if h, ok := a.h.(LargeHandler); ok && in.frame.size > 0 {
			h.Partial(in.frame.Head()[:min(in.frame.size, laneHead)], in.frame.total-in.frame.size)
		}
		return
	}
	if !in.reported {
		in.appendHead(body)
		if len(in.head) >= laneHead {
			a.reportDiscarded(in)
		}
	}
	if in.received > uint64(oversizeFactor*a.limit) {
		a.overrun(oversizeFactor * a.limit)
	}
}

// reserve reserves n more bytes for a lane's frame. It returns false if that would exceed the memory
// limit of the link or the meter.
func (a *assembler) reserve(in *inboundLane, n int) bool {
	f := in.frame
	more := int64(f.shortfall(n, f.capacity()))
	if a.reserved+more > lanesFactor*a.limit || !a.charge(in, more) {
		return false
	}
	f.reserve(n)
	rest := int64(f.total - f.capacity())
	// A contiguous buffer is only an optimization, so it must leave half of the lanes' memory to other frames.
	if f.wantsContiguous() && a.reserved+rest <= a.limit {
		if !a.charge(in, rest) {
			return false
		}
		f.allocContiguous(a.run)
	}
	return true
}

// charge accounts for n more bytes of a lane, unless the meter rejects them or has done so before.
func (a *assembler) charge(in *inboundLane, n int64) bool {
	if in.rejection == nil && n > 0 {
		in.rejection = in.upload.Grow(n)
	}
	if in.rejection != nil {
		return false
	}
	a.reserved += n
	return true
}

// drop frees the memory of a frame, if it has any.
func (a *assembler) drop(in *inboundLane) {
	if in.frame != nil {
		a.reserved -= int64(in.frame.capacity())
		in.frame.release()
		in.upload.Release()
		in.frame = nil
	}
}

// appendHead extends the prefix of an oversized frame.
func (in *inboundLane) appendHead(body []byte) {
	in.head = append(in.head, body[:min(len(body), laneHead)]...)
}

// reportDiscarded reports a discarded frame once: to the Meter if the Meter rejected it, and otherwise to the Handler.
func (a *assembler) reportDiscarded(in *inboundLane) {
	if !in.reported {
		if in.rejection != nil {
			a.meter.Rejected(LargeFrame, in.head, in.rejection)
		} else {
			a.h.Oversized(LargeFrame, in.head, clampToInt64(in.total))
		}
	}
	in.reported = true
	in.head = nil
}

// finish delivers a frame after its last chunk and closes the lane.
func (a *assembler) finish(id uint64, in *inboundLane) (err error) {
	defer a.closeLane(id)
	switch {
	case in.frame == nil:
		a.reportDiscarded(in)
	case wire.FrameKind(in.frame.Head()[0]) == wire.KindChunk:
		return fmt.Errorf("lane %d: nested chunk", id)
	default:
		frame := in.frame
		a.reserved -= int64(frame.capacity())
		in.frame = nil
		in.upload.Release()
		a.deliver(frame)
	}
	return nil
}

// deliver passes f to the Handler, joining it first unless the Handler is a LargeHandler.
func (a *assembler) deliver(f *Large) {
	if h, ok := a.h.(LargeHandler); ok {
		h.Large(f)
		return
	}
	a.h.Message(LargeFrame, f.Join())
}

// closeLane removes a lane and frees its memory.
func (a *assembler) closeLane(id uint64) {
	if in := a.open[id]; in != nil {
		a.drop(in)
		delete(a.open, id)
	}
}

// closeAll closes the lanes that are open when the link ends.
func (a *assembler) closeAll() {
	for id := range a.open {
		a.closeLane(id)
	}
}

func clampToInt64(n uint64) int64 { return int64(min(n, math.MaxInt64)) }
