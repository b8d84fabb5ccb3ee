package link

import (
	"errors"
	"fmt"
	"net"
	"runtime"
	"time"

	"github.com/gorilla/websocket"
)

const (
	// flushBytes is how many bytes are collected before they are written to the socket,
	// even if more is queued: enough to make the system call cheap, and few enough to
	// stay in the cache.
	flushBytes = 64 << 10

	// hereTurns is how many batches a sender writes itself. Other senders may queue more
	// meanwhile; a goroutine writes that.
	hereTurns = 4

	// pendingYield is the number of pending calls from which on a sender yields before it
	// writes.
	pendingYield = 3

	// compressFrom is the size from which on a message is compressed. Below it, deflate
	// saves no packet.
	compressFrom = 1 << 10
)

// A link has one flusher at a time: the goroutine that has set flushing. Only the flusher
// writes to the websocket and its connection. A sender flushes itself what the socket takes
// at once, because a switch to another goroutine costs a tenth of a round trip on loopback.
// A write that could block is left to a goroutine of its own, which ends when the queue is
// empty.

// kick starts a goroutine that flushes, unless there is a flusher; mu is held.
func (l *Link) kick() {
	if l.startFlusher() {
		go l.flushFunc()
	}
}

// flushSoon is kick for messages that a read loop sends. While the reading goroutine is
// at work, flushSoon leaves the flushing to it, and it flushes when it needs more input.
// So the answers to many requests that were read together are written together. mu is
// held.
func (l *Link) flushSoon() {
	if !l.conn.processing.Load() {
		l.kick()
	}
}

// flushAside flushes the answer that a [Task] has queued, or leaves that to the reader as flushSoon does. mu
// is held when it is called, and not when it returns.
func (l *Link) flushAside(queued func()) {
	if queued != nil {
		queued()
	}
	if l.conn.processing.Load() && l.queue.cost < flushBytes {
		l.mu.Unlock()
		return
	}
	l.flushHere()
}

// beforeRead flushes the messages that flushSoon left. The reader has cleared processing.
func (l *Link) beforeRead() {
	l.writeLeft()
	l.mu.Lock()
	if l.queue.empty() {
		l.mu.Unlock()
		return
	}
	l.flushRead()
}

func (l *Link) startFlusher() bool {
	if l.flushing || l.err != nil {
		return false
	}
	l.flushing = true
	l.flushers.Add(1)
	return true
}

// flushHere flushes what it can without blocking, and starts a goroutine for the rest. mu
// is held when it is called, and not when it returns.
func (l *Link) flushHere() {
	if !l.startFlusher() {
		l.mu.Unlock()
		return
	}
	l.yield()
	l.flushTurns()
}

// flushRead is flushHere for a reader that has handled all that came. It does not yield: it has made the
// batch itself, and to yield would wake another thread for nothing.
func (l *Link) flushRead() {
	if !l.startFlusher() {
		l.mu.Unlock()
		return
	}
	l.flushTurns()
}

// flushTurns is the rest of flushHere, for the goroutine that has become the flusher.
func (l *Link) flushTurns() {
	for range hereTurns {
		if l.err != nil || l.queue.empty() {
			l.stopFlusher()
			return
		}
		if l.conn.now == nil || !l.queue.brief() || !l.writeHere() {
			break
		}
	}
	l.mu.Unlock()
	go l.flushFunc()
}

// writeHere writes a batch that is brief: the websocket fits all of it into conn's buffer.
// It reports whether the socket took the whole batch. mu is held, except during the write.
func (l *Link) writeHere() bool {
	b := l.queue.take()
	l.crowded = b.count > 1
	l.mu.Unlock()
	err := l.writeMessages(b)
	ok := err == nil && l.conn.flushNow()
	if err != nil {
		l.end(l.writeFailure(err))
	}
	l.mu.Lock()
	l.queue.total -= tally(b.cost)
	l.wakeWaiters()
	l.queue.recycle(b)
	return ok
}

// yield lets other senders add to the batch, if several sent lately or are likely to send
// soon. That costs a microsecond, and one system call for many messages saves more. mu is
// held, except while the others run.
func (l *Link) yield() {
	if l.crowded || l.cfg.Pending != nil && l.cfg.Pending() >= pendingYield {
		l.mu.Unlock()
		runtime.Gosched()
		l.mu.Lock()
	}
}

func (l *Link) stopFlusher() {
	l.flushing = false
	l.mu.Unlock()
	l.flushers.Done()
}

// flush writes until the queue is empty. It runs in a goroutine of its own.
func (l *Link) flush() {
	err := l.conn.flush() // the bytes that a sender could not write without blocking
	l.mu.Lock()
	l.yield()
	for err == nil && l.err == nil && !l.queue.empty() {
		b, bye := l.queue.take(), l.queue.takeBye()
		l.crowded = b.count > 1
		l.mu.Unlock()
		if err = l.writeBatch(b); err == nil {
			err = l.writeChunk()
		}
		if err == nil && bye != nil {
			err = l.writeBye(bye)
		}
		l.mu.Lock()
		l.queue.recycle(b)
	}
	if err != nil {
		why := l.writeFailure(err)
		if l.gotBye {
			why = l.closing // the peer sent a close frame and hung up before it got ours
		}
		l.mu.Unlock()
		l.end(why)
		l.mu.Lock()
	}
	l.conn.clearDeadline()
	l.stopFlusher()
}

// writeBatch writes a batch in parts, with control frames between the parts: a pong must
// not be late because messages were queued before it.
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
		l.queue.total -= tally(part.cost)
		l.wakeWaiters()
		l.mu.Unlock()
		if err := l.writeControl(); err != nil {
			return err
		}
	}
	return nil
}

// writeMessages hands messages to the websocket.
func (l *Link) writeMessages(b batch) error {
	for _, m := range b.msgs {
		l.ws.EnableWriteCompression(l.cfg.Compression && len(m.data) >= compressFrom)
		write := l.writeWhole
		if len(m.data) > LargeMessage {
			write = l.writeFragments
		}
		if err := write(m); err != nil {
			return notClosed(err)
		}
		if m.written != nil {
			close(m.written)
		}
	}
	return nil
}

func (l *Link) writeWhole(m message) error { return l.ws.WriteMessage(int(m.kind), m.data) }

// writeFragments writes a large message in fragments, with control frames between them: a
// peer that gets no pong while it takes a large message would give the link up.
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

// writeChunk writes one chunk of the lane whose turn it is. It writes no more than one, so
// that small frames that were queued meanwhile come next.
func (l *Link) writeChunk() error {
	c := &l.chunk
	l.mu.Lock()
	ok := l.queue.bulk.next(c)
	l.mu.Unlock()
	if !ok {
		return nil
	}
	l.ws.EnableWriteCompression(l.cfg.Compression)
	err := notClosed(c.writeTo(l.ws))
	if err == nil && c.last {
		// Other chunks are followed by a chunk or an abort, whose write takes along the
		// bytes that are left in conn.
		err = l.conn.flush()
	}
	if err != nil {
		*c = chunk{} // an ended link must not keep the sender's memory
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.queue.bulk.wrote(c) {
		l.wakeWaiters()
	}
	return nil
}

// writeControl writes a pong and a ping, if they are wanted. It may be called between the
// fragments of a message.
func (l *Link) writeControl() error {
	l.mu.Lock()
	ping, pong := l.queue.ping, l.queue.takePong()
	l.queue.ping = false
	if ping {
		l.alive.writing(l.conn.age())
	}
	l.mu.Unlock()
	if pong != nil {
		if err := notClosed(l.ws.WriteControl(websocket.PongMessage, pong, time.Time{})); err != nil {
			return err
		}
	}
	if ping {
		if err := notClosed(l.ws.WriteControl(websocket.PingMessage, nil, time.Time{})); err != nil {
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
		l.alive.written(l.conn.age())
	}
	return err
}

// writeBye writes our close frame.
func (l *Link) writeBye(frame []byte) error {
	if err := notClosed(l.ws.WriteMessage(websocket.CloseMessage, frame)); err != nil {
		return err
	}
	if err := l.conn.flush(); err != nil {
		return err
	}
	l.farewell(true, false)
	return nil
}

// notClosed drops the error that the websocket library has sent a close frame already. The
// library sends one by itself when it reads a protocol error, and that error ends the link.
func notClosed(err error) error {
	if errors.Is(err, websocket.ErrCloseSent) {
		return nil
	}
	return err
}

func (l *Link) writeFailure(err error) error {
	// The websocket library replaces os.ErrDeadlineExceeded by an error of its own.
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return fmt.Errorf("link to %s: %w after %v", l.peer, ErrWriteTimeout, l.cfg.WriteTimeout)
	}
	return fmt.Errorf("link to %s: write: %w", l.peer, err)
}
