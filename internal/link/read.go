package link

import (
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg/internal/poison"
)

const (
	// oversizeFactor times MaxMessage is how much of one message is discarded before the
	// link closes.
	oversizeFactor = 4

	// minFramedLimit is the lowest websocket message limit of a framed link. The frame
	// limit may be lower, but a peer may pack many frames into one message.
	minFramedLimit = 2 * LargeMessage
)

// readState is the state of the read loop. A handoff transfers it to another goroutine.
type readState struct {
	in       consumer
	buf      readBuffer
	inline   inlineRunner
	deferred deferredFlushes
	ended    chan struct{} // closed when the loop exits, if Serve has handed it off

	allocators sync.WaitGroup // goroutines that allocate buffers for large frames
}

// consumer processes a link's websocket messages. Message and Resume return false if the
// caller no longer owns the read loop.
type consumer interface {
	Message(kind Kind, data []byte) (ownsLoop bool)
	Oversized(kind Kind, head []byte, size int64)

	// Resume continues the last message after a handoff.
	Resume() (ownsLoop bool)
}

// passthrough is the consumer of an unframed link.
type passthrough struct {
	Handler
	inline *inlineRunner
}

func (w passthrough) Message(kind Kind, data []byte) bool {
	w.Handler.Message(kind, data)
	return w.inline.runPending()
}

func (w passthrough) Resume() bool { return w.inline.runPending() }

// Serve runs the read loop, passing input to h. When the link has ended and its goroutines
// have exited, it returns Err. It must be called exactly once.
func (l *Link) Serve(h Handler) error {
	if t := l.cfg.Traffic; t != nil {
		t.add(&l.conn.traffic)
		defer t.remove(&l.conn.traffic)
	}
	r := &l.reader
	r.in = passthrough{h, &r.inline}
	if l.framed {
		u := newUnpacker(h, l.cfg.MaxMessage, &l.discarding, l.closeTooBig, &r.inline, r.allocators.Go)
		r.in, u.lanes.meter = u, l.cfg.Meter
		defer u.lanes.closeAll()
	}
	r.inline.pinned, r.inline.resumeRead = true, l.resumeRead
	l.startKeepalive()
	l.startProgress()
	if err := l.read(); errors.Is(err, errHandedOff) {
		// Only links that run inline tasks pay for a second goroutine.
		r.inline.pinned, r.ended = false, make(chan struct{})
		go l.resumeRead()
		<-r.ended
	} else {
		l.readEnded(err)
	}
	l.conn.watchdog.stop()
	<-l.done
	r.allocators.Wait()
	l.flushers.Wait()
	l.mu.Lock()
	l.queue.backlog.close()
	l.mu.Unlock()
	return l.Err()
}

// resumeRead takes over the read loop until the link ends or the next handoff.
func (l *Link) resumeRead() {
	r := &l.reader
	l.conn.in.detach() // a task may still use the memory
	r.buf = readBuffer{}
	err := errHandedOff
	if r.in.Resume() {
		err = l.read()
	}
	if !errors.Is(err, errHandedOff) {
		l.readEnded(err)
		close(r.ended)
	}
}

// prepareRead routes the control frames that the websocket library finds while it reads.
func (l *Link) prepareRead() {
	// Without compression readMessage counts the bytes. With compression, an endless
	// message may decompress to nothing: the limit of the library, which counts
	// compressed bytes, ends such a message. It can't be changed when Trust is called,
	// because the reader may be using it.
	if l.cfg.Compression {
		l.ws.SetReadLimit(oversizeFactor*l.cfg.MaxMessage + 1<<20)
	}
	l.ws.SetPingHandler(func(payload string) error {
		l.queuePong([]byte(payload))
		return nil
	})
	l.ws.SetPongHandler(func(string) error { return nil })       // conn has recorded the activity
	l.ws.SetCloseHandler(func(int, string) error { return nil }) // readEnded responds
}

func (l *Link) queuePong(payload []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queuePongLocked(payload)
}

func (l *Link) queuePongLocked(payload []byte) {
	l.queue.pong = append(l.queue.pong[:0], payload...)
	l.queue.wantPong = true
	l.scheduleFlush()
}

// read delivers messages until the websocket fails, and returns its error, or errHandedOff
// after a handoff. It never reads after an error, because the library would panic.
func (l *Link) read() error {
	for {
		if !l.maybePark() {
			return errHandedOff
		}
		if handled, ownsLoop := l.readFast(); !ownsLoop {
			return errHandedOff
		} else if handled {
			continue
		}
		kind, r, err := l.ws.NextReader()
		if err != nil {
			l.mu.Lock()
			open := l.closing == nil
			l.mu.Unlock()
			if open && errors.Is(err, websocket.ErrReadLimit) {
				l.reader.in.Oversized(Text, nil, 0)
			}
			return err
		}
		if l.discarding.Load() {
			continue // NextReader skips the message without decompressing it
		}
		if err := l.readMessage(Kind(kind), r); err != nil {
			return err
		}
	}
}

// readFast reads and delivers one message on the fast path, which bypasses the websocket
// library and a copy. If handled is false, the library must read the next frame.
func (l *Link) readFast() (handled, ownsLoop bool) {
	l.reader.buf.release()
	first, payload, ok := l.conn.next(l.readLimit())
	if !ok {
		if payload, ok = l.readMasked(); !ok {
			return false, true
		}
		first = finBinary
	}
	kind := Binary
	switch first {
	case finPing:
		l.queuePong(payload)
		return true, true
	case finPong: // conn has recorded the activity
		return true, true
	case finText:
		kind = Text
	}
	if l.discarding.Load() {
		return true, true
	}
	if u, ok := l.reader.in.(*unpacker); ok {
		u.setLimit(l.limit.Load())
	}
	if ownsLoop = l.reader.in.Message(kind, payload); ownsLoop {
		poison.Bytes(payload)
	}
	return true, ownsLoop
}

// readMessage reads one message through the websocket library and delivers it.
func (l *Link) readMessage(kind Kind, r io.Reader) error {
	in, buf := l.reader.in, &l.reader.buf
	limit := l.readLimit()
	prefixLen := 0
	if u, ok := in.(*unpacker); ok && kind == Binary {
		u.setLimit(l.limit.Load())
		rest, ended := u.stream(r, buf.start(maxChunkHeader))
		if ended {
			return handoffError(u.inline.runPending())
		}
		prefixLen = rest
	}
	head, err := buf.fill(r, prefixLen)
	m := largeMessage{data: head, size: int64(len(head))}
	if err == nil {
		m, err = readLarge(head, r, limit, l.cfg.Meter)
	}
	if l.framed && (m.size > limit || m.rejection != nil) {
		m.data = head // frames have no outline
	}
	switch {
	case err == nil, errors.Is(err, websocket.ErrReadLimit):
		// The message has still not ended. After ErrReadLimit the next call of NextReader
		// will fail.
		in.Oversized(kind, m.data, m.size)
		l.closeTooBig(oversizeFactor * limit)
	case !errors.Is(err, io.EOF):
		return err
	case l.discarding.Load():
	case m.size > limit, m.rejection != nil && l.framed: // its frames cannot be told apart
		in.Oversized(kind, m.data, m.size)
	case m.rejection != nil:
		l.cfg.Meter.Rejected(kind, m.data, m.rejection)
	case !in.Message(kind, m.data):
		return errHandedOff
	}
	poison.Bytes(head)
	return nil
}

func handoffError(ownsLoop bool) error {
	if ownsLoop {
		return nil
	}
	return errHandedOff
}

// readLimit returns the limit of a websocket message.
func (l *Link) readLimit() int64 {
	if l.framed {
		return max(l.limit.Load(), minFramedLimit)
	}
	return l.limit.Load()
}

func (l *Link) closeTooBig(size int64) {
	l.BeginClose(StatusTooBig, fmt.Sprintf("message exceeds %d bytes", size))
}

// readEnded ends the link after a read error. If the connection still works, it starts the
// close handshake instead, to acknowledge the peer's close frame or report its protocol
// error.
func (l *Link) readEnded(err error) {
	l.conn.processing.Store(false)
	l.flushDeferred()
	connected, cause := readFailure(l.peer, err)
	closed, _ := errors.AsType[*CloseError](cause)
	l.mu.Lock()
	closing := l.closing
	closeSent := l.closeSent
	if connected && closing == nil {
		l.queue.drop() // the peer would drop these messages too
		reason := closed.Reason
		if closed.Remote {
			reason = "" // RFC 6455, section 5.5.1: the response echoes the status
		}
		l.beginClose(closed.Code, reason, cause)
	}
	l.mu.Unlock()
	switch {
	case connected:
		l.advanceClose(false, true)
	case closing != nil && closeSent:
		l.end(closing) // accept a disconnect in place of the peer's close frame
	default:
		l.endAfterAlert(cause)
	}
}

// endAfterAlert ends the link after a failed read. If TLS has an alert that tells the peer
// why, it is sent first, unless that would mean waiting.
func (l *Link) endAfterAlert(cause error) {
	l.mu.Lock()
	flusher := l.conn.tls != nil && l.conn.nonblocking.available() && l.startFlusher()
	l.mu.Unlock()
	if !flusher {
		l.end(cause)
		return
	}
	l.conn.tryFlush()
	l.end(cause)
	l.mu.Lock()
	l.stopFlusher()
}
