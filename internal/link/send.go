package link

import (
	"cmp"
	"context"
	"fmt"
)

// Send queues a message. Messages are written in queue order. A message above 64 KiB is
// not copied, so Send waits until it is written. data may be reused after success, but not
// after an error. Success does not imply delivery.
//
// queued, if not nil, is called once the message is in the queue and before the peer can
// receive any of it, so that a caller can count blocked sends. It must not block or call
// the link. It is not called if Send fails earlier.
//
// Send blocks while the queue is full, and returns the cause of ctx if that is done while
// it waits. A large message that is already queued is still sent, like a small one, so a
// later cancellation message arrives after it. If the link is closing or has ended, the
// error matches [ErrClosed].
//
// On a framed link, data is one frame and kind is ignored. Any frame may overtake a large
// one, including its cancellation, so a large frame is aborted when ctx is done.
func (l *Link) Send(ctx context.Context, kind Kind, data []byte, queued func()) error {
	return l.SendFrom(ctx, nil, kind, data, queued)
}

// SendFrom is like Send for a [Task] on the read goroutine of reader; see [Link.SendPartsFrom]. A large message
// hands off the read loop before it is queued, so the responses of later tasks may overtake it.
func (l *Link) SendFrom(ctx context.Context, reader *Link, kind Kind, data []byte, queued func()) error {
	if l.framed {
		return l.SendPartsFrom(ctx, reader, [][]byte{data}, queued)
	}
	if len(data) > LargeMessage {
		reader.HandOffRead()
	}
	if err := l.lockWithSpace(ctx, reader, &l.queue.total, len(data)); err != nil {
		return err
	}
	if queued == nil {
		queued = func() {}
	}
	if len(data) <= LargeMessage {
		l.queue.addCopy(kind, data)
		queued()
		l.flushFrom(reader)
		return nil
	}
	written := make(chan struct{})
	l.queue.addRef(kind, data, written)
	queued()
	l.flushAsync()
	l.mu.Unlock()
	return l.awaitWrite(ctx, written, len(data))
}

// awaitWrite waits until a large message or frame of size bytes is written.
func (l *Link) awaitWrite(ctx context.Context, written <-chan struct{}, size int) error {
	select {
	case <-written:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("connection to %s: sending %d bytes: %w", l.peer, size, context.Cause(ctx))
	case <-l.done:
		return closedError(l.Err())
	}
}

// lockWithSpace locks mu and waits until total admits size bytes. Unless it fails, it
// returns with mu held.
func (l *Link) lockWithSpace(ctx context.Context, reader *Link, total *queueCost, size int) error {
	l.mu.Lock()
	for l.closing == nil && l.err == nil && !total.admits(size+overhead, l.cfg.QueueBytes) {
		freed := l.spaceSignal()
		l.flushAsync() // the flush may be deferred to the reader, which may be this goroutine
		l.mu.Unlock()
		cmp.Or(reader, l).HandOffRead()
		select {
		case <-freed:
		case <-l.done:
		case <-ctx.Done():
			return fmt.Errorf("connection to %s: waiting for queue space to send %d bytes: %w", l.peer, size, context.Cause(ctx))
		}
		l.mu.Lock()
	}
	if err := l.checkOpen(); err != nil {
		l.mu.Unlock()
		return err
	}
	return nil
}

// TrySend queues a copy of data without blocking. It is meant for read loops: messages
// queued by a Handler are written together once Serve has drained its input.
//
// TrySend may use twice Config.QueueBytes, so that a read loop can still send a rejection
// when senders have filled the queue. Large frames have a separate queue. The error
// matches [ErrQueueFull] if the queue is full, and [ErrClosed] if the link is closing or
// has ended.
func (l *Link) TrySend(kind Kind, data []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkOpen(); err != nil {
		return err
	}
	if l.framed {
		return l.trySendFrame(data)
	}
	if !l.queue.total.admits(len(data)+overhead, 2*l.cfg.QueueBytes) {
		return l.queueFull(l.queue.total)
	}
	l.queue.addCopy(kind, data)
	l.scheduleFlush()
	return nil
}

func (l *Link) queueFull(total queueCost) error {
	return &wrappedError{
		fmt.Sprintf("connection to %s: %v: %d bytes not yet read by the peer", l.peer, ErrQueueFull, total),
		[]error{ErrQueueFull},
	}
}

// checkOpen returns an error if the link is closing or has ended; mu is held.
func (l *Link) checkOpen() error {
	switch {
	case l.err != nil:
		return closedError(l.err)
	case l.closing != nil:
		return closedError(l.closing)
	}
	return nil
}

// spaceSignal returns a channel that is closed when the queue has shrunk or the link
// closes; mu is held.
func (l *Link) spaceSignal() <-chan struct{} {
	if l.spaceFreed == nil {
		l.spaceFreed = make(chan struct{})
	}
	return l.spaceFreed
}

// wakeWaiters wakes the senders blocked on a full queue; mu is held.
func (l *Link) wakeWaiters() {
	if l.spaceFreed != nil {
		close(l.spaceFreed)
		l.spaceFreed = nil
	}
}
