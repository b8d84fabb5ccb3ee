package link

import (
	"errors"
	"fmt"
	"net"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/gorilla/websocket"
)

const (
	// flushBytes is how many bytes are buffered before a socket write, even if more is
	// queued: enough to amortize the system call, and few enough to stay in the CPU cache.
	flushBytes = 64 << 10

	// maxInlineBatches is how many batches a sender writes itself before it leaves other
	// senders' messages to a background goroutine.
	maxInlineBatches = 4

	// maxDeferredFrames is how many frames wait for the reader of another link. The next node then works on the
	// first part of a long burst while this one reads the rest.
	maxDeferredFrames = 32

	// yieldThreshold is the number of pending calls at which a sender yields before writing.
	yieldThreshold = 3

	// maxYields limits how often one write is delayed, because a yield is slow if the CPUs are busy.
	maxYields = 3

	// minCompressSize is the size of the smallest compressed message. Below it, deflate
	// saves no packet.
	minCompressSize = 1 << 10
)

// A link has one flusher at a time: the goroutine that set flushing. Only the flusher
// writes to the websocket and its connection. A sender flushes inline whatever the socket
// accepts immediately, because a goroutine switch costs a tenth of a loopback round trip.
// Writes that could block go to a background goroutine, which exits when the queue is
// empty.

// flushAsync starts a background flusher, unless there is a flusher; mu is held.
func (l *Link) flushAsync() {
	if l.startFlusher() {
		go l.flushFunc()
	}
}

// scheduleFlush is flushAsync for messages sent by a read loop. A busy reader flushes
// before its next read instead, so requests that were read together get their responses in
// one write. mu is held.
func (l *Link) scheduleFlush() {
	if !l.conn.processing.Load() {
		l.flushAsync()
	}
}

// FlushFrom flushes the queue without blocking. reader is the link whose read goroutine calls it, or nil. While
// that is busy, the flush is deferred until its next read, so that messages caused by the same input share a write.
func (l *Link) FlushFrom(reader *Link) {
	l.mu.Lock()
	l.flushFrom(reader)
}

// flushFrom is FlushFrom for a caller that holds mu, which it releases.
func (l *Link) flushFrom(reader *Link) {
	switch {
	case reader == nil || l.queue.cost >= flushBytes || !reader.conn.processing.Load():
		l.flushInline()
	case reader == l:
		l.mu.Unlock()
	case l.queue.count >= maxDeferredFrames:
		l.flushFromReader()
	default:
		l.mu.Unlock()
		if !reader.deferFlush(l) {
			l.FlushFrom(nil)
		}
	}
}

// deferredFlushes are the other links that a reader flushes before its next read. It needs a lock because a task
// does not know when it loses the read loop.
type deferredFlushes struct {
	mu    sync.Mutex
	links []*Link
}

// deferFlush has l's reader flush other, and reports false if that reader is not busy.
func (l *Link) deferFlush(other *Link) bool {
	d := &l.reader.deferred
	d.mu.Lock()
	defer d.mu.Unlock()
	if !l.conn.processing.Load() {
		return false
	}
	if !slices.Contains(d.links, other) {
		d.links = append(d.links, other)
	}
	return true
}

// flushDeferred performs the flushes of other links. The reader has cleared processing.
func (l *Link) flushDeferred() {
	d := &l.reader.deferred
	d.mu.Lock()
	links := d.links
	d.links = links[:0] // nothing is added until this reader is busy again
	d.mu.Unlock()
	for i, other := range links {
		links[i] = nil
		other.mu.Lock()
		other.flushFromReader()
	}
}

// beforeRead performs the flushes deferred to the reader, which has cleared processing.
func (l *Link) beforeRead() {
	l.flushDeferred()
	l.mu.Lock()
	if l.queue.empty() {
		l.mu.Unlock()
		return
	}
	l.flushFromReader()
}

func (l *Link) startFlusher() bool {
	if l.flushing || l.err != nil {
		return false
	}
	l.flushing = true
	l.flushers.Add(1)
	return true
}

// flushInline flushes what it can without blocking, and starts a goroutine for the rest.
// It releases mu, which must be held.
func (l *Link) flushInline() {
	if !l.startFlusher() {
		l.mu.Unlock()
		return
	}
	l.yield()
	l.runInlineFlusher()
}

// flushFromReader is flushInline for a reader that has drained its input. The reader built
// the batch itself, so yielding would only wake another thread.
func (l *Link) flushFromReader() {
	if !l.startFlusher() {
		l.mu.Unlock()
		return
	}
	l.runInlineFlusher()
}

// runInlineFlusher is the rest of flushInline, once the caller has become the flusher.
func (l *Link) runInlineFlusher() {
	for range maxInlineBatches {
		if l.err != nil || l.queue.empty() {
			l.stopFlusher()
			return
		}
		if l.conn.nonblocking == nil || !l.queue.inlinable() || !l.writeInline() {
			break
		}
	}
	l.mu.Unlock()
	go l.flushFunc()
}

// writeInline writes a batch that fits in conn's buffer, and reports whether the socket
// accepted all of it. mu is held, except during the write.
func (l *Link) writeInline() bool {
	b := l.queue.take()
	l.contended = b.count > 1
	l.mu.Unlock()
	err := l.writeMessages(b)
	ok := err == nil && l.conn.tryFlush()
	if err != nil {
		l.end(l.writeFailure(err))
	}
	l.mu.Lock()
	l.queue.total -= queueCost(b.cost)
	l.wakeWaiters()
	l.queue.recycle(b)
	return ok
}

// yield lets other senders join the batch if concurrent sends are likely, and repeats that while they do. It costs a
// microsecond, less than the system calls it saves. mu is held, except while yielding.
func (l *Link) yield() {
	if !l.contended && (l.cfg.Pending == nil || l.cfg.Pending() < yieldThreshold) {
		return
	}
	for range maxYields {
		before := l.queue.count
		l.mu.Unlock()
		runtime.Gosched()
		l.mu.Lock()
		if l.queue.count == before || l.queue.count >= maxDeferredFrames {
			return
		}
	}
}

func (l *Link) stopFlusher() {
	l.flushing = false
	l.mu.Unlock()
	l.flushers.Done()
}

// flush is the background flusher. It writes until the queue is empty.
func (l *Link) flush() {
	err := l.conn.flush() // the bytes that a sender could not write without blocking
	l.mu.Lock()
	l.yield()
	for err == nil && l.err == nil && !l.queue.empty() {
		b, closeFrame := l.queue.take(), l.queue.takeClose()
		l.contended = b.count > 1
		l.mu.Unlock()
		if err = l.writeBatch(b); err == nil {
			err = l.writeChunk()
		}
		if err == nil && closeFrame != nil {
			err = l.writeClose(closeFrame)
		}
		l.mu.Lock()
		l.queue.recycle(b)
	}
	if err != nil {
		cause := l.writeFailure(err)
		if l.closeReceived {
			cause = l.closing // the peer sent a close frame and hung up before it got ours
		}
		l.mu.Unlock()
		l.end(cause)
		l.mu.Lock()
	}
	l.conn.clearDeadline()
	l.stopFlusher()
}

// writeBatch writes a batch in parts, with control frames in between, so that queued
// messages do not delay a pong.
func (l *Link) writeBatch(b batch) error {
	if err := l.writeControl(); err != nil {
		return err
	}
	for part := range b.parts(flushBytes) {
		err := l.writeMessages(part)
		if err == nil {
			err = l.conn.flush()
		}
		if err != nil {
			return err
		}
		l.mu.Lock()
		l.queue.total -= queueCost(part.cost)
		l.wakeWaiters()
		l.mu.Unlock()
		if err := l.writeControl(); err != nil {
			return err
		}
	}
	return nil
}

// writeMessages writes the messages of b to the websocket.
func (l *Link) writeMessages(b batch) error {
	for _, m := range b.msgs {
		l.ws.EnableWriteCompression(l.cfg.Compression && len(m.data) >= minCompressSize)
		write := l.writeWhole
		if len(m.data) > LargeMessage {
			write = l.writeFragments
		} else if l.masksItself(m) {
			write = l.writeMasked
		}
		if err := write(m); err != nil {
			return ignoreCloseSent(err)
		}
		if m.written != nil {
			close(m.written)
		}
	}
	return nil
}

func (l *Link) writeWhole(m message) error { return l.ws.WriteMessage(int(m.kind), m.data) }

// writeFragments writes a large message in fragments, with control frames in between.
// Otherwise the peer's ping could time out while it reads the message.
func (l *Link) writeFragments(m message) error {
	w, err := l.ws.NextWriter(int(m.kind))
	if err != nil {
		return err
	}
	for rest := m.data; len(rest) > 0; {
		n := min(len(rest), LargeMessage)
		if _, err := w.Write(rest[:n]); err != nil {
			return err
		}
		if err := l.writeControl(); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return w.Close()
}

// writeChunk writes a single chunk of the next lane, so that small frames queued in the
// meantime go next.
func (l *Link) writeChunk() error {
	c := &l.chunk
	l.mu.Lock()
	ok := l.queue.bulk.next(c)
	l.mu.Unlock()
	if !ok {
		return nil
	}
	l.ws.EnableWriteCompression(l.cfg.Compression)
	err := ignoreCloseSent(c.writeTo(l.ws))
	if err == nil && c.last {
		// Any other chunk is followed by a chunk or an abort, which flushes the bytes left
		// in conn.
		err = l.conn.flush()
	}
	if err != nil {
		*c = chunk{} // do not retain the sender's memory
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.queue.bulk.wrote(c) {
		l.wakeWaiters()
	}
	return nil
}

// writeControl writes any pending pong and ping. It may be called between the fragments of
// a message.
func (l *Link) writeControl() error {
	l.mu.Lock()
	ping, pong := l.queue.ping, l.queue.takePong()
	l.queue.ping = false
	if ping {
		l.keepalive.writing(l.conn.age())
	}
	l.mu.Unlock()
	if pong != nil {
		if err := ignoreCloseSent(l.ws.WriteControl(websocket.PongMessage, pong, time.Time{})); err != nil {
			return err
		}
	}
	if ping {
		if err := ignoreCloseSent(l.ws.WriteControl(websocket.PingMessage, nil, time.Time{})); err != nil {
			return err
		}
	}
	if !ping && pong == nil {
		return nil
	}
	err := l.conn.flush()
	l.mu.Lock()
	defer l.mu.Unlock()
	if ping {
		l.keepalive.written(l.conn.age())
	}
	return err
}

// writeClose writes our close frame.
func (l *Link) writeClose(frame []byte) error {
	if err := ignoreCloseSent(l.ws.WriteMessage(websocket.CloseMessage, frame)); err != nil {
		return err
	}
	if err := l.conn.flush(); err != nil {
		return err
	}
	l.advanceClose(true, false)
	return nil
}

// ignoreCloseSent filters out ErrCloseSent. The websocket library sends its own close
// frame when it reads a protocol error, and that error ends the link.
func ignoreCloseSent(err error) error {
	if errors.Is(err, websocket.ErrCloseSent) {
		return nil
	}
	return err
}

func (l *Link) writeFailure(err error) error {
	// The websocket library replaces os.ErrDeadlineExceeded by an error of its own.
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return fmt.Errorf("connection to %s: %w after %v", l.peer, errWriteTimeout, l.cfg.WriteTimeout)
	}
	return fmt.Errorf("connection to %s: write: %w", l.peer, err)
}
