package link

import (
	"bytes"
	"errors"
	"os"
)

// input is the read state of a conn: the bytes that were received but not handled yet, and the means to receive more.
type input struct {
	inputBuffer
	socket socketReader // waits for input without holding a buffer; not available with TLS
	masked bool         // the peer is a client, and masks its frames
	err    error        // the first network error, which every read returns once the buffered bytes run out
}

// drained reports whether neither bytes nor an error are waiting to be handled.
func (in *input) drained() bool { return in.empty() && in.err == nil }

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
		if errors.Is(err, os.ErrDeadlineExceeded) {
			// A deadline only interrupts a caller of ReadUntil. Another goroutine will continue, so do not keep the
			// error.
			return err
		}
		in.err = err
	}
	return nil
}

// receiveMore reads into the free space of the input buffer, after making space for n unread bytes. Between frames
// the wait may be long, so it avoids holding pooled memory.
func (c *conn) receiveMore(n int) (int, error) {
	in := &c.in
	switch {
	case !in.empty():
		return c.receive(in.reserve(n))
	case !in.socket.available():
		return c.receive(in.reserveForWait())
	}
	// Flush the messages that the handled input has caused, before the read blocks.
	c.idle()
	return c.received(in.socket.read(&in.inputBuffer))
}

// readPayload reads some bytes of a frame that has at least len(p) left. Only the read loop calls it.
func (c *conn) readPayload(p []byte) (n int, err error) {
	in := &c.in
	if in.drained() {
		if len(p) >= minInputBuffer { // a large read bypasses the buffer, which saves a copy
			n, in.err = c.receive(p)
		} else {
			var got int
			got, in.err = c.receive(in.reserve(1))
			in.to += got
		}
	}
	if n == 0 {
		n = copy(p, in.buf[in.from:in.to])
		in.from += n
	}
	if n == 0 {
		return 0, in.err
	}
	return n, nil
}

// Read serves the websocket library during the handshake. It stops at the end of a line, so that the library never
// buffers the start of a frame.
func (c *conn) Read(p []byte) (int, error) {
	in := &c.in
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
