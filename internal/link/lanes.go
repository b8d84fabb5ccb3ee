package link

import (
	"encoding/binary"
	"slices"

	"github.com/mpreg/mpreg/internal/wire"
)

const (
	// chunkBytes limits a piece of a large message. Larger pieces delay small messages; smaller ones cost throughput.
	chunkBytes = 64<<10 - 64

	// maxActiveLanes is how many large frames are interleaved. Others wait: more lanes would delay every frame and cost
	// the peer more memory.
	maxActiveLanes = 8

	// maxShortLanes replaces maxActiveLanes for a short frame, which is a large frame that is much smaller than the
	// others in the queue. The extra lanes let it start without waiting for the others to end.
	maxShortLanes = maxLanes / 2
)

// A largeSend is a message above LargeMessage that is written in pieces, from its sender's memory. On a framed link the
// pieces are chunks, and other frames may come between them. Otherwise they are websocket fragments, which only
// websocket control frames may separate.
type largeSend struct {
	kind  Kind
	size  int      // size of the whole message
	rest  [][]byte // the bytes that have not been moved to the output
	left  int      // number of bytes in rest
	lane  uint64   // the ID that the message's chunks carry; 0 until a lane is opened
	short bool     // the message is much smaller than the large messages queued before it; see [scheduler.isShort]
}

func (m *largeSend) started() bool { return m.left < m.size }

// cut removes the bytes of the next piece, appends them to dst and returns their number.
func (m *largeSend) cut(dst [][]byte) (parts [][]byte, size int) {
	size = min(m.left, chunkBytes)
	m.left -= size
	for n := size; n > 0; {
		p := m.rest[0]
		if len(p) > n {
			m.rest[0] = p[n:]
			p = p[:n]
		} else {
			m.rest = m.rest[1:]
		}
		dst = append(dst, p)
		n -= len(p)
	}
	return dst, size
}

// writeFragment writes the next piece as a websocket fragment.
func (m *largeSend) writeFragment(out *output) {
	var first byte
	if !m.started() {
		first = byte(m.kind)
	}
	var scratch [4][]byte
	parts, size := m.cut(scratch[:0])
	if m.left == 0 {
		first |= finBit
	}
	out.frame(first, size, nil, parts)
}

// writeChunk writes the next piece as a CHUNK frame. The frame fills a websocket message of its own.
func (m *largeSend) writeChunk(out *output) {
	h := wire.FrameHeader{Kind: wire.KindChunk, ID: m.lane}
	if !m.started() {
		h.Flags |= wire.FlagFirst
	}
	var scratch [4][]byte
	parts, size := m.cut(scratch[:0])
	if m.left == 0 {
		h.Flags |= wire.FlagLast
	}
	var headBuf, prefixBuf [maxChunkHeader]byte
	head := wire.AppendFrameHeader(headBuf[:0], h)
	if h.Flags&wire.FlagFirst != 0 {
		head = binary.AppendUvarint(head, uint64(m.size))
	}
	head = append(binary.AppendUvarint(prefixBuf[:0], uint64(len(head)+size)), head...)
	out.frame(finBinary, len(head)+size, head, parts)
}

// writeAbort tells the peer to discard the chunks of the frame.
func (m *largeSend) writeAbort(out *output) {
	abort := wire.AppendFrameHeader(nil, wire.FrameHeader{Kind: wire.KindChunk, Flags: wire.FlagAbort, ID: m.lane})
	out.pack(len(abort), [][]byte{abort})
}

// lanes limits the large frames that are in transit together. A frame needs a lane, the ID that its chunks share,
// before its first chunk is written. The peer buffers each frame until its last chunk, and discards frames that exceed
// its memory limit. So both the number and the total size of the frames with a lane are limited.
type lanes struct {
	peerLimit int          // the peer's maximum frame size, used as the limit on bytes; 0 if unknown
	active    []*largeSend // the frames that have a lane
	bytes     int          // total size of the active frames
	lastID    uint64
}

// open gives m a lane if the limits allow it, and reports whether they did. If no lane is active, m gets one whatever
// its size, because waiting would free nothing.
func (l *lanes) open(m *largeSend) bool {
	laneLimit := maxActiveLanes
	freeBytes := l.peerLimit - l.bytes
	if m.short {
		laneLimit = maxShortLanes
		freeBytes += l.peerLimit / shortRatio // the peer has memory for twice its limit
	}
	exceedsPeerLimit := len(l.active) > 0 && l.peerLimit > 0 && m.size > freeBytes
	if len(l.active) >= laneLimit || exceedsPeerLimit {
		return false
	}
	l.active = append(l.active, m)
	l.bytes += m.size
	l.lastID++
	m.lane = l.lastID
	return true
}

// close frees the lane of m, if it has one.
func (l *lanes) close(m *largeSend) {
	if m.lane != 0 {
		l.active = slices.DeleteFunc(l.active, func(active *largeSend) bool { return active == m })
		l.bytes -= m.size
	}
}
