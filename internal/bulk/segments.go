package bulk

import (
	"io"
	"runtime"
)

// SegmentSize is the unit in which input of unknown size is collected.
const SegmentSize = 64 << 10

// A Buffer collects input of unknown size in pooled segments. A growing slice would allocate several
// times that size, and leave all of it as garbage if the input is rejected. The zero value is empty.
type Buffer struct {
	segments [][]byte // all but the last are full
	size     int
}

// Len returns the number of bytes collected.
func (b *Buffer) Len() int { return b.size }

// Fill reads r to its end. It passes the size of each read to accept, whose error stops it.
func (b *Buffer) Fill(r io.Reader, accept func(n int64) error) error {
	for {
		if b.size == len(b.segments)*SegmentSize {
			b.segments = append(b.segments, Get(SegmentSize))
		}
		last := &b.segments[len(b.segments)-1]
		n, err := r.Read((*last)[len(*last):SegmentSize])
		*last, b.size = (*last)[:len(*last)+n], b.size+n
		if n > 0 {
			if err := accept(int64(n)); err != nil {
				return err
			}
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// Join returns a new slice with prefix and the collected bytes.
func (b *Buffer) Join(prefix []byte) []byte {
	data := append(make([]byte, 0, len(prefix)+b.size), prefix...)
	for i, segment := range b.segments {
		if data = append(data, segment...); i%4 == 3 {
			runtime.Gosched()
		}
	}
	return data
}

// Each calls f with the collected bytes in order. f must not keep them.
func (b *Buffer) Each(f func([]byte)) {
	for _, segment := range b.segments {
		f(segment)
	}
}

// Release empties the buffer and recycles its memory.
func (b *Buffer) Release() {
	b.Each(Put)
	*b = Buffer{}
}
