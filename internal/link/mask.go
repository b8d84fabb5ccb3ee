package link

import (
	"crypto/rand"
	"crypto/subtle"
	"encoding/binary"
	"io"
	"math"

	"github.com/mpreg/mpreg/internal/wire"
)

// The websocket library masks word by word, which takes a fifth of the CPU time of an upload. So a link handles
// the messages that carry input streams itself: single websocket frames with a 16-bit length. See RFC 6455,
// section 5.2.
const (
	maskedHeader   = 8          // bytes, including the key
	maskedLength16 = 0x80 | 126 // second byte of the header
)

// masksItself reports whether writeMasked should write m.
func (l *Link) masksItself(m message) bool {
	isClient := !l.conn.in.masked
	return isClient && l.framed && !l.cfg.Compression && frameBuffer <= len(m.data) && len(m.data) <= math.MaxUint16
}

// writeMasked buffers a client's message as one websocket frame, masking it while it is copied.
func (l *Link) writeMasked(m message) error {
	head := [maskedHeader]byte{finBinary, maskedLength16}
	binary.BigEndian.PutUint16(head[2:], uint16(len(m.data)))
	key := head[4:]
	_, _ = rand.Read(key) // never fails

	c := l.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	end := len(c.buf) + len(head) + len(m.data)
	if end > cap(c.buf) {
		c.buf = append(make([]byte, 0, max(end, maxRetainedWrite)), c.buf...)
	}
	c.buf = append(c.buf, head[:]...)[:end]
	mask(c.buf[end-len(m.data):], m.data, key)
	return nil
}

// readMasked reads a client's message that [conn.next] has declined for its size. It reports false, and
// consumes nothing unless the network fails, for other messages and for chunks, which go directly to their lane.
func (l *Link) readMasked() (payload []byte, ok bool) {
	const kindAt = 3 // after the length of the message's first frame, if that fills the message
	c, in := l.conn, &l.conn.in
	head := in.buf[in.from:in.to]
	if !l.framed || !in.masked || in.frame > 0 || len(head) <= maskedHeader+kindAt || head[0] != finBinary || head[1] != maskedLength16 {
		return nil, false
	}
	size, key := int(binary.BigEndian.Uint16(head[2:])), [4]byte(head[4:])
	if size < frameBuffer || wire.FrameKind(head[maskedHeader+kindAt]^key[kindAt]) == wire.KindChunk {
		return nil, false
	}
	buf := &l.reader.buf
	if cap(buf.data) < LargeMessage {
		buf.data = make([]byte, 0, LargeMessage)
	}
	payload, in.from, in.frame = buf.data[:size:size], in.from+maskedHeader, int64(size)
	if _, err := io.ReadFull(c, payload); err != nil {
		in.err = err // for the library to report
		return nil, false
	}
	mask(payload, payload, key[:])
	return payload, true
}

// mask sets dst to src masked with a key of 4 bytes. Repeating the key lets it use vector instructions.
func mask(dst, src, key []byte) {
	var keys [2 << 10]byte
	for n := copy(keys[:], key); n < len(keys); n *= 2 {
		copy(keys[n:], keys[:n])
	}
	for done := 0; done < len(src); {
		done += subtle.XORBytes(dst[done:], src[done:], keys[:])
	}
}
