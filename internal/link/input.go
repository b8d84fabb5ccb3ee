package link

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"os"
)

// libraryReadBuffer is the size of the websocket library's own buffer, which has to hold a
// control frame.
const libraryReadBuffer = 256

// input buffers unhandled bytes from the network. The link parses simple frames itself, on
// a fast path. The websocket library reads the rest through [conn.Read], which stops at
// frame boundaries, so the library never buffers the start of the next frame.
type input struct {
	inputBuffer
	socket socketReader // not available with TLS
	frame  int64        // bytes of the current frame that the library has not read yet
	masked bool         // the peer is a client, and masks its frames
	err    error        // sticky network error
}

// drained reports whether the reader is between messages with nothing buffered.
func (in *input) drained() bool { return in.empty() && in.frame == 0 && in.err == nil }

// fill reads until n bytes are buffered. It fails on a network error or an expired
// deadline, and may be retried only after the latter.
func (c *conn) fill(n int) error {
	in := &c.in
	for in.to-in.from < n {
		if in.err != nil {
			return in.err
		}
		got, err := c.receiveMore(n)
		in.to += got
		if errors.Is(err, os.ErrDeadlineExceeded) { // an interrupted caller; another goroutine will continue
			return err
		}
		in.err = err
	}
	return nil
}

// receiveMore reads into the free space of the input buffer, after making room for n unread bytes. Between frames
// the wait may be long, so it avoids holding pooled memory.
func (c *conn) receiveMore(n int) (int, error) {
	in := &c.in
	switch {
	case !in.empty(), in.frame > 0:
		return c.receive(in.reserve(n))
	case !in.socket.available():
		return c.receive(in.reserveForWait())
	}
	c.idle()
	return c.received(in.socket.read(&in.inputBuffer))
}

// First header bytes of the fast path's websocket frames: unfragmented and uncompressed.
const (
	finText   = 0x81
	finBinary = 0x82
	finPing   = 0x89
	finPong   = 0x8a
)

// next returns the first header byte and the payload of the next frame. The payload is
// valid until the next read. ok is false if the websocket library must read the frame: it
// is not of a fast-path type, exceeds the buffer or limit, or is incomplete.
func (c *conn) next(limit int64) (first byte, payload []byte, ok bool) {
	in := &c.in
	if in.frame > 0 || c.fill(2) != nil {
		return 0, nil, false
	}
	first, second := in.buf[in.from], in.buf[in.from+1]
	size, head := int(second&0x7f), 2
	switch first {
	case finText, finBinary:
	case finPing, finPong:
		limit = 125
	default:
		return 0, nil, false
	}
	if second>>7 == 1 != in.masked || size == 127 {
		return 0, nil, false
	}
	if size == 126 {
		if c.fill(4) != nil {
			return 0, nil, false
		}
		size, head = int(binary.BigEndian.Uint16(in.buf[in.from+2:])), 4
	}
	if in.masked {
		head += 4
	}
	if int64(size) > limit || head+size > maxInputBuffer || c.fill(head+size) != nil {
		return 0, nil, false
	}
	from := in.from + head
	in.from = from + size
	payload = in.buf[from:in.from:in.from]
	if in.masked {
		mask(payload, in.buf[from-4:from])
	}
	return first, payload, true
}

// unmask removes the mask of a payload. RFC 6455, section 5.3.
func unmask(payload, key []byte) {
	k := uint64(binary.LittleEndian.Uint32(key))
	k |= k << 32
	for ; len(payload) >= 32; payload = payload[32:] { // unrolled, which halves the cost
		binary.LittleEndian.PutUint64(payload, binary.LittleEndian.Uint64(payload)^k)
		binary.LittleEndian.PutUint64(payload[8:], binary.LittleEndian.Uint64(payload[8:])^k)
		binary.LittleEndian.PutUint64(payload[16:], binary.LittleEndian.Uint64(payload[16:])^k)
		binary.LittleEndian.PutUint64(payload[24:], binary.LittleEndian.Uint64(payload[24:])^k)
	}
	for len(payload) >= 8 {
		binary.LittleEndian.PutUint64(payload, binary.LittleEndian.Uint64(payload)^k)
		payload = payload[8:]
	}
	for i := range payload {
		payload[i] ^= key[i%4]
	}
}

// Read serves the websocket library. It stops at the end of a frame or, during the
// handshake, of a line.
func (c *conn) Read(p []byte) (int, error) {
	in := &c.in
	if c.handshake {
		if err := c.fill(1); err != nil {
			return 0, err
		}
		line := in.buf[in.from:in.to]
		if end := bytes.IndexByte(line, '\n'); end >= 0 {
			line = line[:end+1]
		}
		n := copy(p, line)
		in.from += n
		return n, nil
	}
	if in.frame == 0 {
		c.beginFrame()
	}
	p = p[:min(int64(len(p)), in.frame)]
	if in.empty() && len(p) >= maxInputBuffer && in.err == nil { // bypass the buffer
		n, err := c.receive(p)
		in.frame -= int64(n)
		in.err = err
		if n > 0 {
			err = nil
		}
		return n, err
	}
	if err := c.fill(1); err != nil {
		return 0, err
	}
	n := copy(p, in.buf[in.from:in.to])
	in.from += n
	in.frame -= int64(n)
	return n, nil
}

// beginFrame determines the size of the frame that the library reads next. If the network
// fails within the header, the library gets the partial header.
func (c *conn) beginFrame() {
	in := &c.in
	in.frame = 2
	if c.fill(2) != nil {
		return
	}
	second := in.buf[in.from+1]
	head, size := 2, uint64(second&0x7f)
	if second>>7 == 1 {
		head += 4
	}
	switch size {
	case 126:
		if c.fill(4) == nil {
			size = uint64(binary.BigEndian.Uint16(in.buf[in.from+2:]))
		}
		head += 2
	case 127:
		if c.fill(10) == nil {
			size = binary.BigEndian.Uint64(in.buf[in.from+2:])
		}
		head += 8
	}
	in.frame = int64(head) + int64(min(size, math.MaxInt64-14))
}
