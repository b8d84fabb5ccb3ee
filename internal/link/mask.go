package link

import (
	"crypto/subtle"
	"encoding/binary"
	"io"

	"github.com/mpreg/mpreg/internal/wire"
)

// The websocket library masks word by word, which takes a fifth of the CPU time of an upload. So a link reads
// the messages that carry input streams itself: single websocket frames with a 16-bit length. See RFC 6455,
// section 5.2.
const (
	maskedHeader   = 8          // bytes, including the key
	maskedLength16 = 0x80 | 126 // second byte of the header
)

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
	if maskedHeader+size <= maxInputBuffer || wire.FrameKind(head[maskedHeader+kindAt]^key[kindAt]) == wire.KindChunk {
		return nil, false
	}
	payload = l.reader.buf.start(size)
	in.from += maskedHeader
	in.frame = int64(size)
	if _, err := io.ReadFull(c, payload); err != nil {
		in.err = err // for the library to report
		return nil, false
	}
	mask(payload, key[:])
	return payload, true
}

// mask masks or unmasks a payload with a key of 4 bytes. Repeating the key lets it use vector instructions.
func mask(payload, key []byte) {
	const repeated = 2 << 10
	if len(payload) < repeated {
		unmask(payload, key)
		return
	}
	var keys [repeated]byte
	for n := copy(keys[:], key); n < len(keys); n *= 2 {
		copy(keys[n:], keys[:n])
	}
	for len(payload) > 0 {
		payload = payload[subtle.XORBytes(payload, payload, keys[:]):]
	}
}
