package link

import "github.com/mpreg/mpreg/internal/bulk"

const (
	// minInputBuffer is the size of the pooled buffer that small messages share. A larger message gets a buffer of
	// its own size, which the Handler can take over; see [reader.TakeBuffer].
	minInputBuffer = 16 << 10

	// waitBuffer is the size of the buffer in which a link waits for input if it has no [socketReader].
	waitBuffer = 512

	// busyBursts is how many consecutive bursts of input must exceed waitBuffer before a link without a socketReader
	// waits in a pooled buffer, which saves a read per burst. A burst is the input between two waits. After the next
	// small burst, at the latest a keepalive, the link returns to the small buffer.
	busyBursts = 8
)

// inputBuffer holds bytes that were received but not handled yet. It borrows its memory from a pool only while
// there are any. The zero value is empty.
type inputBuffer struct {
	buf      []byte // the memory in use: pooled, small or nil
	from, to int    // buf[from:to] is unread

	pooled []byte // memory borrowed from the pool, or nil
	small  []byte // the link's own waitBuffer bytes, allocated on first use
	bursts int    // consecutive bursts that exceeded waitBuffer, up to busyBursts
}

func (b *inputBuffer) empty() bool { return b.from == b.to }

// reserve makes space for n unread bytes in pooled memory, and returns the part into which to read.
//
// For a message above minInputBuffer, that part ends after the header of the following frame. One read then completes
// the message and announces the size of the next, and none of the next payload has to be moved to another buffer.
func (b *inputBuffer) reserve(n int) []byte {
	size := max(n+maxFrameHeader, b.to-b.from, minInputBuffer)
	switch {
	case len(b.pooled) < size:
		smaller := b.pooled
		b.pooled = bulk.Get(size)
		b.pooled = b.pooled[:cap(b.pooled)]
		b.move(b.pooled)
		bulk.Put(smaller)
	case b.empty(), b.from+n > len(b.buf):
		b.move(b.buf)
	}
	return b.buf[b.to:min(b.from+size, len(b.buf))]
}

// takeIfFilledBy gives up the pooled memory and returns it, if data are the bytes that were consumed last and fill most
// of that memory. Otherwise it returns nil. Limits count only the size of data, so its buffer must not hold much more.
func (b *inputBuffer) takeIfFilledBy(data []byte) []byte {
	buffer := b.pooled
	fillsBuffer := len(data) > minInputBuffer && len(data) >= len(buffer)*3/4
	if !fillsBuffer || b.from == 0 {
		return nil
	}
	if consumedLast := &data[len(data)-1] == &b.buf[b.from-1]; !consumedLast {
		return nil
	}
	b.detach()
	return buffer
}

// move moves the unread bytes to the start of buf.
func (b *inputBuffer) move(buf []byte) {
	b.to = copy(buf, b.buf[b.from:b.to])
	b.buf = buf
	b.from = 0
}

// reserveForWait returns the memory for a read that may block for a long time: the small buffer, so that an idle link
// holds no pooled memory, or pooled memory after busyBursts large bursts. b must be empty.
func (b *inputBuffer) reserveForWait() []byte {
	if b.to > waitBuffer {
		b.bursts = min(b.bursts+1, busyBursts)
	} else {
		b.bursts = 0
	}
	if b.bursts == busyBursts {
		return b.reserve(1)
	}
	b.release()
	if b.small == nil {
		b.small = make([]byte, waitBuffer)
	}
	b.buf = b.small
	return b.buf
}

// release returns the memory of an empty buffer to the pool.
func (b *inputBuffer) release() {
	if b.pooled != nil {
		bulk.Put(b.pooled[:b.to])
	}
	b.pooled, b.buf = nil, nil
	b.from, b.to = 0, 0
}

// detach abandons the current memory without returning it to the pool, because a task or the Handler may still use it.
// Any unread bytes are copied to new memory.
func (b *inputBuffer) detach() {
	b.pooled, b.small = nil, nil
	if b.empty() {
		b.release()
	} else {
		b.reserve(1)
	}
}
