package link

import (
	"context"
	"fmt"
	"slices"

	"github.com/mpreg/mpreg/internal/wire"
)

const (
	// packBytes limits a websocket message of small frames, so that it fits the reader's
	// buffer and a single write. A frame of nearly LargeMessage bytes gets its own
	// message, which may be larger.
	packBytes = 64 << 10

	// chunkBytes limits the body of a chunk. Larger chunks delay small frames; smaller
	// ones cost throughput.
	chunkBytes = 64<<10 - 64
)

// Framed reports whether the link negotiated Config.Framed and so carries frames. Small
// frames are packed into websocket messages. A frame above 64 KiB is large: it is sent in
// chunks, in its own lane, and small frames take priority over its next chunk. Large
// frames have a separate queue with the same limit.
func (l *Link) Framed() bool { return l.framed }

// SendParts is like Send for one frame given in parts. It fails on an unframed link.
// queued may be nil. The parts of a large frame are not copied, and if ctx is done before
// its last chunk is written, the peer is told to discard it. The parts may be reused after
// success, but not after an error: a chunk may still be being written.
func (l *Link) SendParts(ctx context.Context, parts [][]byte, queued func()) error {
	return l.SendPartsFrom(ctx, nil, parts, queued)
}

// SendPartsFrom is like SendParts for a [Task] on the read goroutine of reader, which may be l, another link or
// nil. It hands off that read loop before it blocks, and flushes like [Link.FlushFrom].
func (l *Link) SendPartsFrom(ctx context.Context, reader *Link, parts [][]byte, queued func()) error {
	size, err := l.sizeOf(parts)
	if err != nil {
		return err
	}
	if size > LargeMessage {
		reader.HandOffRead()
		return l.sendLarge(ctx, parts, size, queued)
	}
	if err := l.lockWithSpace(ctx, reader, &l.queue.total, size); err != nil {
		return err
	}
	l.queue.pack(parts, size)
	if queued != nil {
		queued()
	}
	l.flushFrom(reader)
	return nil
}

// Queue queues a small frame without blocking, and the caller must call [Link.FlushFrom] afterwards. If the frame
// is large or the queue is full, the error matches [ErrQueueFull].
func (l *Link) Queue(parts [][]byte) error {
	size, err := l.sizeOf(parts)
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkOpen(); err != nil {
		return err
	}
	if size > LargeMessage || !l.queue.total.admits(size+overhead, l.cfg.QueueBytes) {
		return l.queueFull(l.queue.total)
	}
	l.queue.pack(parts, size)
	return nil
}

// sizeOf returns the size of a frame. It fails on a link that is not framed.
func (l *Link) sizeOf(parts [][]byte) (size int, err error) {
	if !l.framed {
		return 0, fmt.Errorf("connection to %s: multi-part frames require a framed subprotocol, not %q", l.peer, l.subprotocol)
	}
	for _, p := range parts {
		size += len(p)
	}
	return size, nil
}

// SetPeerLimit records the size of the largest frame that the peer accepts.
func (l *Link) SetPeerLimit(bytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.queue.bulk.peerLimit = int(min(bytes, 1<<40))
}

func (l *Link) sendLarge(ctx context.Context, parts [][]byte, size int, queued func()) error {
	if err := l.lockWithSpace(ctx, nil, &l.queue.bulk.total, size); err != nil {
		return err
	}
	written := make(chan struct{})
	ln := l.queue.bulk.add(slices.Clone(parts), size, written)
	if queued != nil {
		queued()
	}
	l.flushAsync()
	l.mu.Unlock()
	err := l.awaitWrite(ctx, written, size)
	if err != nil {
		l.abortLane(ln)
	}
	return err
}

// abortLane cancels a large frame, unless the link has ended. A chunk that is being
// written precedes the abort.
func (l *Link) abortLane(ln *lane) {
	l.mu.Lock()
	defer l.mu.Unlock()
	removed := l.queue.bulk.remove(ln)
	l.wakeWaiters()
	if removed && ln.started && l.err == nil {
		abort := wire.AppendFrameHeader(nil, wire.FrameHeader{Kind: wire.KindChunk, Flags: wire.FlagAbort, ID: ln.id})
		l.queue.pack([][]byte{abort}, len(abort))
		l.flushAsync()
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
	l.scheduleFlush()
	return nil
}
