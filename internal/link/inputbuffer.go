package link

import "github.com/mpreg/mpreg/internal/bulk"

const (
	// maxInputBuffer is the size of a pooled input buffer. Larger messages bypass it; but see [reader.fastLimit].
	maxInputBuffer = 16 << 10

	// waitBuffer is the size of the buffer in which a link waits for input if it has no [socketReader].
	waitBuffer = 512

	// busyBursts is how many bursts of input in a row must exceed waitBuffer before such a link waits in a pooled
	// buffer, which saves a read per burst. The next small burst, at the latest a keepalive, ends that.
	busyBursts = 8
)

// inputBuffer holds bytes that were received but not handled yet. It borrows its memory from a pool only while
// there are any. The zero value is empty.
type inputBuffer struct {
	buf      []byte // pooled, small or nil
	from, to int    // buf[from:to] is unread

	pooled []byte // nil unless borrowed
	small  []byte // of waitBuffer bytes; allocated on first use
	bursts int    // consecutive bursts that exceeded waitBuffer, up to busyBursts
}

func (b *inputBuffer) empty() bool { return b.from == b.to }

// reserve makes room for n unread bytes in pooled memory, and returns the free space.
func (b *inputBuffer) reserve(n int) []byte {
	switch size := max(n, b.to-b.from, maxInputBuffer); {
	case len(b.pooled) < size:
		smaller := b.pooled
		b.pooled = bulk.Get(size)[:size]
		b.move(b.pooled)
		bulk.Put(smaller)
	case b.empty(), b.from+n > len(b.buf):
		b.move(b.buf)
	}
	return b.buf[b.to:]
}

// move moves the unread bytes to the start of buf.
func (b *inputBuffer) move(buf []byte) {
	b.to = copy(buf, b.buf[b.from:b.to])
	b.buf, b.from = buf, 0
}

// reserveForWait returns the space of an empty buffer for a read that may block for a long time.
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

// detach abandons the current memory, because a task may still use it.
func (b *inputBuffer) detach() {
	b.pooled, b.small = nil, nil
	if b.empty() {
		b.release()
	} else {
		b.reserve(1)
	}
}
