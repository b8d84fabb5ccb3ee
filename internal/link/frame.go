package link

import (
	"context"
	"fmt"
	"slices"

	"github.com/mpreg/mpreg/internal/wire"
)

const (
	// packBytes bounds a websocket message that is made of small frames. The reader's
	// buffer holds as much, and it is written at once. A frame of nearly LargeMessage
	// bytes has a message of its own, which may be larger.
	packBytes = 64 << 10

	// chunkBytes bounds the bytes of a chunk without its head. Small frames wait until a
	// chunk is written, so chunks should be small; smaller ones cost throughput.
	chunkBytes = 64<<10 - 64
)

// Framed reports whether both ends agreed on Config.Framed: then the link carries frames.
// Many small frames share a websocket message. A frame of more than 64 KiB is large: it
// goes out in chunks, in a lane of its own. Small frames go before the next chunk. Large
// frames have a queue of their own, with the same bound as the queue of small frames.
func (l *Link) Framed() bool { return l.framed }

// SendParts sends one frame that is given in pieces, and otherwise does what SendThen
// does. It fails on a link that is not framed. queued may be nil. The pieces of a large
// frame are not copied. If ctx ends before the last chunk of a large frame is written,
// the peer is told to forget the frame. When SendParts has returned nil, the pieces may
// be reused. After an error a chunk may still be on its way into the network, so leave
// the pieces to the garbage collector.
func (l *Link) SendParts(ctx context.Context, parts [][]byte, queued func()) error {
	size, err := l.sizeOf(parts)
	if err != nil {
		return err
	}
	return l.sendFrame(ctx, parts, size, queued)
}

// SendSoon does what SendParts does, for the answer that a [Task] has made. While the reader
// is at work, it leaves the writing of a small frame to the reader, which writes when it needs
// more input: the answers to many requests that came together go out together.
func (l *Link) SendSoon(ctx context.Context, parts [][]byte, queued func()) error {
	size, err := l.sizeOf(parts)
	if err != nil {
		return err
	}
	if size > LargeMessage {
		return l.sendLarge(ctx, parts, size, queued)
	}
	if err := l.lockWithRoom(ctx, &l.queue.total, size); err != nil {
		return err
	}
	l.queue.pack(parts, size)
	l.flushAside(queued)
	return nil
}

// Leave queues a small frame on l, and leaves the writing to by: the reader of by writes when it needs more
// input. So what a reader passes on from one link to another goes out together. Only the methods of by's
// Handler may call it. It never waits. If the queue has no room, the error matches [ErrQueueFull].
func (l *Link) Leave(by *Link, parts [][]byte, queued func()) error {
	size, err := l.sizeOf(parts)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.refuse(); err != nil {
		return err
	}
	if size > LargeMessage || !l.queue.total.admits(size+overhead, l.cfg.QueueBytes) {
		return l.queueFull(l.queue.total)
	}
	l.queue.pack(parts, size)
	if queued != nil {
		queued()
	}
	if !slices.Contains(by.reading.left, l) {
		by.reading.left = append(by.reading.left, l)
	}
	return nil
}

// writeLeft writes what [Link.Leave] has left to the reader of l.
func (l *Link) writeLeft() {
	for i, other := range l.reading.left {
		l.reading.left[i] = nil
		other.mu.Lock()
		other.flushRead()
	}
	l.reading.left = l.reading.left[:0]
}

// sizeOf returns the size of a frame. It fails on a link that is not framed.
func (l *Link) sizeOf(parts [][]byte) (size int, err error) {
	if !l.framed {
		return 0, fmt.Errorf("link to %s: a frame in parts needs a framed link; this one speaks %q", l.peer, l.subprotocol)
	}
	for _, p := range parts {
		size += len(p)
	}
	return size, nil
}

// BoundLanes tells the link the size of the largest frame that the peer takes.
func (l *Link) BoundLanes(bytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queue.bulk.most = int(min(bytes, 1<<40))
}

func (l *Link) sendFrame(ctx context.Context, parts [][]byte, size int, queued func()) error {
	if size > LargeMessage {
		return l.sendLarge(ctx, parts, size, queued)
	}
	if err := l.lockWithRoom(ctx, &l.queue.total, size); err != nil {
		return err
	}
	l.queue.pack(parts, size)
	if queued != nil {
		queued()
	}
	l.flushHere()
	return nil
}

func (l *Link) sendLarge(ctx context.Context, parts [][]byte, size int, queued func()) error {
	if err := l.lockWithRoom(ctx, &l.queue.bulk.total, size); err != nil {
		return err
	}
	written := make(chan struct{})
	ln := l.queue.bulk.add(slices.Clone(parts), size, written)
	if queued != nil {
		queued()
	}
	l.kick()
	l.mu.Unlock()
	err := l.awaitWrite(ctx, written, size)
	if err != nil {
		l.giveUp(ln)
	}
	return err
}

// giveUp withdraws a large frame, unless the link has ended. If a chunk of the frame is
// being written, that chunk goes out before the abort.
func (l *Link) giveUp(ln *lane) {
	l.mu.Lock()
	defer l.mu.Unlock()
	removed := l.queue.bulk.remove(ln)
	l.wakeWaiters()
	if removed && ln.begun && l.err == nil {
		abort := wire.AppendFrameHead(nil, wire.FrameHead{Kind: wire.KindChunk, Flags: wire.FlagAbort, ID: ln.id})
		l.queue.pack([][]byte{abort}, len(abort))
		l.kick()
	}
}

// trySendFrame is TrySend on a framed link; mu is held.
func (l *Link) trySendFrame(frame []byte) error {
	total := &l.queue.total
	if len(frame) > LargeMessage {
		total = &l.queue.bulk.total
	}
	if !total.admits(len(frame)+overhead, 2*l.cfg.QueueBytes) {
		return l.queueFull(*total)
	}
	if len(frame) > LargeMessage {
		l.queue.bulk.add([][]byte{slices.Clone(frame)}, len(frame), nil)
	} else {
		l.queue.pack([][]byte{frame}, len(frame))
	}
	l.flushSoon()
	return nil
}
