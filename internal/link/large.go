package link

import (
	"bytes"
	"io"
	"runtime"
	"sync"
)

// segmentBytes is the size of the pieces in which large frames arrive.
const segmentBytes = 64 << 10

// segments are pieces that no frame uses. No other package has a reference to them, because
// Join copies.
var segments = sync.Pool{New: func() any { return new([segmentBytes]byte) }}

const (
	// leastWhole is the size of the smallest frame that gets memory in one piece before all of it is there.
	leastWhole = 1 << 20

	// wholeFrom is the part of a frame, one in so many, that has to be there before: so a peer can make
	// this end hold so many times the bytes that it has sent. And so much of the frame is copied.
	wholeFrom = 8
)

// Large is a frame that came in chunks. It holds the memory that the chunks were read into.
// At first, memory is taken piece by piece as bytes arrive: a peer that announces a large frame
// and does not send it costs nothing. When an eighth of a frame has come, the rest is read to where
// Join leaves it, which saves half of the memory and most of the copying. Another goroutine
// makes that memory: the runtime clears what it hands out, which takes 10 ms for 100 MiB, and the
// link has to read on meanwhile. A Large is not for concurrent use.
type Large struct {
	total  int           // bytes of the whole frame
	size   int           // bytes that have come
	pieces [][]byte      // each of segmentBytes, but the last may be shorter: together total at most
	whole  []byte        // memory for all of the frame, of which pieces have the beginning; nil if there is none
	making <-chan []byte // not nil while whole is made
}

// Len returns how many bytes the frame has.
func (f *Large) Len() int { return f.total }

// Head returns the first 64 KiB of the frame, or all of a shorter one. It is valid until
// Join.
func (f *Large) Head() []byte { return f.pieces[0] }

// Join returns the frame in one piece, which the caller may keep. Join may be called
// once: other frames use the pieces afterwards. It copies an eighth of the bytes or all of
// them, which takes up to 20 ms for 100 MiB: call it in a goroutine that needs the frame, not
// in the one that reads. A frame that is not needed needs no Join.
func (f *Large) Join() []byte {
	if f.making != nil {
		f.whole, f.making = <-f.making, nil
	}
	data := f.whole
	if data == nil {
		data = bytes.Join(f.pieces, nil) // unlike make, this does not clear the memory first
	} else {
		for i, p := range f.pieces {
			copy(data[i*segmentBytes:], p)
			if i%4 == 3 {
				runtime.Gosched() // the runtime can hardly interrupt a loop of copies, and other calls wait for that
			}
		}
	}
	f.release()
	return data
}

// capacity returns how much memory the frame has, or will have. The pieces of a frame whose memory is in
// one piece do not count: if they did, that memory could take the room of another frame.
func (f *Large) capacity() int {
	if f.whole != nil || f.making != nil {
		return f.total
	}
	return f.pieced()
}

// pieced returns how much memory the pieces have.
func (f *Large) pieced() int { return min(len(f.pieces)*segmentBytes, f.total) }

// missing returns how much memory the frame lacks for n more bytes if it has memory for has bytes: whole
// pieces, or less for the last piece.
func (f *Large) missing(n, has int) int {
	lack := f.size + n - has
	if lack <= 0 {
		return 0
	}
	return min((lack+segmentBytes-1)/segmentBytes*segmentBytes, f.total-has)
}

// mayGather reports whether it is time to gather.
func (f *Large) mayGather() bool {
	return f.total >= leastWhole && f.size >= f.total/wholeFrom && f.whole == nil && f.making == nil
}

// gather has run make memory for the whole frame, in another goroutine.
func (f *Large) gather(run func(func())) {
	making, total := make(chan []byte, 1), f.total
	f.making = making
	run(func() { making <- make([]byte, total) })
}

// reserve adds the memory that n more bytes need.
func (f *Large) reserve(n int) {
	if f.making != nil {
		select {
		case f.whole = <-f.making:
			f.making = nil
		default:
		}
	}
	if f.whole != nil {
		return
	}
	for left := f.missing(n, f.pieced()); left > 0; left -= segmentBytes {
		if left < segmentBytes {
			f.pieces = append(f.pieces, make([]byte, left))
			return
		}
		s, _ := segments.Get().(*[segmentBytes]byte)
		f.pieces = append(f.pieces, s[:])
	}
}

// room returns the reserved memory behind n more bytes, up to the end of the piece that
// it begins in.
func (f *Large) room(n int) []byte {
	at := f.size + n
	if at >= f.pieced() {
		return f.whole[at:]
	}
	return f.pieces[at/segmentBytes][at%segmentBytes:]
}

// add appends bytes for which memory was reserved.
func (f *Large) add(data []byte) {
	_, _ = f.fill(nil, data, len(data)) // reads nothing
	f.size += len(data)
}

// fill puts n bytes into reserved memory: first begun, and then bytes that it reads from
// r. It fails if r ends before. The bytes do not count as arrived yet.
func (f *Large) fill(r io.Reader, begun []byte, n int) (got int, err error) {
	for got < len(begun) {
		got += copy(f.room(got), begun[got:])
	}
	for got < n && err == nil {
		var read int
		into := f.room(got)
		read, err = r.Read(into[:min(len(into), n-got)])
		got += read
	}
	if got == n {
		err = nil
	}
	return got, err
}

// release makes the pieces free for other frames.
func (f *Large) release() {
	for _, p := range f.pieces {
		if len(p) == segmentBytes {
			segments.Put((*[segmentBytes]byte)(p))
		}
	}
	f.pieces, f.whole, f.making = nil, nil, nil
}
