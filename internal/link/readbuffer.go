package link

import (
	"io"
	"weak"
)

// maxRetainedRead is the size of the largest message buffer that a link keeps. Handler.Oversized
// gets at least as many bytes of a message.
const maxRetainedRead = 64 << 10

// readBuffer holds one message at a time. It keeps a large buffer only through a weak
// pointer, so a stream of large messages allocates little and an idle link retains
// nothing. (A sync.Pool would lose the buffer whenever the reader changes processors.) The
// zero value is ready to use.
type readBuffer struct {
	small    []byte // at most maxRetainedRead
	large    []byte // in use until release
	last     weak.Pointer[[]byte]
	sizeHint int // size of the last large message: the next probably has a similar size
}

// start returns n bytes of memory for the beginning of a message.
func (b *readBuffer) start(n int) []byte {
	if cap(b.small) < n {
		b.small = make([]byte, 0, 4<<10)
	}
	return b.small[:n]
}

// fill reads until r ends, returning io.EOF, or until the message has limit bytes. The
// first prefixLen bytes are already in the buffer returned by start. The result is valid
// until release.
func (b *readBuffer) fill(r io.Reader, prefixLen int, limit int64) ([]byte, error) {
	data := b.small[:prefixLen]
	for int64(len(data)) < limit {
		if len(data) == cap(data) {
			data = b.grow(data, min(max(4<<10, 2*int64(cap(data))), limit))
		}
		n, err := r.Read(data[len(data):min(int64(cap(data)), limit)])
		data = data[:len(data)+n]
		if err != nil {
			return data, err
		}
	}
	return data, nil
}

// grow returns a copy of data with a capacity of at least size.
func (b *readBuffer) grow(data []byte, size int64) []byte {
	if size <= maxRetainedRead {
		b.small = append(make([]byte, 0, size), data...)
		return b.small
	}
	if last := b.last.Value(); last != nil && int64(cap(*last)) >= size {
		b.large = (*last)[:0]
	} else {
		b.large = make([]byte, 0, max(size, int64(b.sizeHint)))
	}
	b.large = append(b.large, data...)
	b.last = weak.Pointer[[]byte]{} // the last buffer is in use now, or was too small
	return b.large
}

// release leaves a large buffer to the garbage collector. n bytes of it were used.
func (b *readBuffer) release(n int) {
	if b.large != nil {
		large := b.large
		b.large = nil
		b.last, b.sizeHint = weak.Make(&large), n+1 // with one more byte, fill sees the end without growing
	}
}
