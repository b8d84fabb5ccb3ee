package link

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/mpreg/mpreg/internal/wire"
)

const (
	// minFrame is the size of the smallest frame: a kind, flags and an id of one byte.
	minFrame = 3

	// maxChunkHeader is an upper bound on a chunk's length prefix and header.
	maxChunkHeader = 2 + 3*binary.MaxVarintLen64
)

// unpacker is the consumer of a framed link. It splits each websocket message into frames, each of which is preceded by
// its length as a varint. Chunks of large frames go to the assembler, and other frames to the Handler. Malformed input
// is reported to the Handler, and does not close the link.
//
// The read goroutine owns the unpacker. The read loop may move to another goroutine after any frame, so the position in
// the message is kept in rest, from where Resume continues.
type unpacker struct {
	h          Handler
	limit      int64 // current maximum frame size
	discarding *atomic.Bool
	lanes      assembler
	inline     *inlineRunner
	rest       []byte // undelivered frames of the current message
	err        error  // first error in the current message
}

// newUnpacker returns an unpacker for h. It stops mid-message when discarding is set, and
// calls overrun after dropping too much of one frame. run starts a goroutine.
func newUnpacker(h Handler, limit int64, discarding *atomic.Bool, overrun func(size int64), a *inlineRunner, run func(func())) *unpacker {
	lanes := assembler{h: h, meter: unmetered{}, limit: limit, overrun: overrun, run: run}
	return &unpacker{h: h, limit: limit, discarding: discarding, lanes: lanes, inline: a}
}

// setLimit sets the maximum frame size.
func (u *unpacker) setLimit(limit int64) { u.limit, u.lanes.limit = limit, limit }

// Message implements consumer. It delivers every parsable frame and then
// reports the first error.
func (u *unpacker) Message(kind Kind, data []byte) bool {
	switch {
	case kind != Binary:
		u.recordError(errors.New("unexpected text message: frames must be sent in binary messages"))
	case len(data) == 0:
		u.recordError(errors.New("empty websocket message"))
	default:
		u.rest = data
	}
	return u.Resume()
}

// Resume implements consumer. It alternates between running the Handler's pending task and delivering the next frame.
// It returns true at the end of the message, and false as soon as this goroutine must give up the read loop.
func (u *unpacker) Resume() bool {
	for u.inline.runPending() {
		if len(u.rest) == 0 || u.discarding.Load() {
			u.rest = nil
			u.reportError()
			return true
		}
		u.next()
	}
	return false
}

// Oversized reports a websocket message larger than valid frames require. If it starts
// with a frame that should have been chunked, the error is attributed to that frame.
func (u *unpacker) Oversized(_ Kind, data []byte, size int64) {
	frameSize, n := binary.Uvarint(data)
	startsWithLargeFrame := n > 0 && frameSize > LargeMessage && frameSize <= uint64(size)
	if startsWithLargeFrame {
		u.h.Malformed(data[n:], unchunkedError(frameSize))
		return
	}
	u.recordError(fmt.Errorf("websocket message of %d bytes is too large: chunk frames over %d bytes, and split smaller frames across messages",
		size, LargeMessage))
	u.reportError()
}

func (u *unpacker) recordError(err error) {
	if u.err == nil {
		u.err = err
	}
}

func (u *unpacker) reportError() {
	err := u.err
	u.err = nil
	if err != nil && !u.discarding.Load() {
		u.h.Malformed(nil, err)
	}
}

// next delivers the first frame of rest. An invalid length discards all of rest.
func (u *unpacker) next() {
	data := u.rest
	u.rest = nil
	size, n := binary.Uvarint(data)
	if n <= 0 {
		u.recordError(fmt.Errorf("invalid frame length varint: % x", data[:min(len(data), binary.MaxVarintLen64)]))
		return
	}
	data = data[n:]
	if size > uint64(len(data)) {
		u.recordError(truncatedError(size, len(data)))
		return
	}
	u.rest = data[size:]
	u.frame(data[:size:size])
}

func truncatedError(size uint64, left int) error {
	return fmt.Errorf("frame length %d exceeds the %d bytes remaining in the message", size, left)
}

func unchunkedError(size uint64) error {
	return fmt.Errorf("unchunked frame of %d bytes: frames over %d bytes must be chunked", size, LargeMessage)
}

func (u *unpacker) frame(frame []byte) {
	switch size := len(frame); {
	case size < minFrame:
		u.recordError(fmt.Errorf("frame of %d bytes is too short (minimum %d)", size, minFrame))
	case wire.FrameKind(frame[0]) == wire.KindChunk:
		u.recordError(u.lanes.chunk(frame))
	case size > LargeMessage:
		u.h.Malformed(frame, unchunkedError(uint64(size)))
	case int64(size) > u.limit:
		u.h.Oversized(Frame, frame, int64(size))
	default:
		u.h.Message(Frame, frame)
	}
}
