package link

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

// A Call identifies the request or the response of a call among the messages of a link.
type Call struct {
	ID       uint64 // in the binary protocol
	Name     string // in the JSON protocol
	Response bool
}

// An Expirer is told of a message that was withdrawn at its deadline.
type Expirer interface {
	// Expired must not block.
	Expired(Call, Kind)
}

// SendOptions describes a message. The zero value is valid on a framed link.
type SendOptions struct {
	// Kind is Text or Binary. A framed link ignores it.
	Kind Kind

	// Reader is the link whose read goroutine sends the message from a [Task], or nil. Its read loop is handed off before
	// the sender blocks, and the flush is like that of [Link.FlushFrom].
	Reader *Link

	// Control marks a message that manages calls or the connection, such as credit or gossip. Those go ahead of all others,
	// and keep their order except for large frames.
	Control bool

	// Caller is the same for all messages on behalf of one client. On a congested link, callers take turns.
	Caller uint32

	// Stream, if not nil, puts the message behind the earlier ones of that stream.
	Stream *Stream

	// Call, if not zero, lets [Link.Withdraw] find the message, together with its stream. A stream sets it only on its last
	// message.
	Call Call

	// Wait makes the sender wait until the message can no longer be withdrawn or overtaken, as for a large message.
	Wait bool

	// Deadline is when the message's call ends, or zero. If the message has to wait, SetTimeout is called just before it
	// is written, with its first part and the remaining time, which it must store in place. If Expirer is set, the message
	// is withdrawn at the deadline, which needs a Call.
	Deadline   time.Time
	SetTimeout func(message []byte, left time.Duration)
	Expirer    Expirer
}

// Send is [Link.SendParts] for a control message in one part.
func (l *Link) Send(ctx context.Context, kind Kind, data []byte, queued func()) error {
	return l.SendParts(ctx, [][]byte{data}, SendOptions{Kind: kind, Control: true}, queued)
}

// SendParts queues a message or, on a framed link, a frame. Calls and streams take turns, so it may overtake the messages
// of others. Success does not imply delivery, but after an error the peer never receives the message.
//
// SendParts blocks while the queue is full. A message above 64 KiB is not copied, so it then waits until that is written.
// If ctx is done meanwhile, the message is withdrawn and the error wraps the cause. If the link is closing or has ended,
// the error matches [ErrClosed].
//
// The parts may be reused afterwards, except for a large message on an unframed link. That cannot be withdrawn once it has
// begun, so SendParts succeeds when ctx is done and leaves it to be written.
//
// queued, if not nil, is called once the message is in the queue and before the peer can receive any of it, so that a
// caller can count blocked sends. It must not block or call the link.
func (l *Link) SendParts(ctx context.Context, parts [][]byte, o SendOptions, queued func()) error {
	return l.send(ctx, parts, sizeOf(parts), &o, queued)
}

// SendFrame is [Link.SendParts] for the parts of f.
func (l *Link) SendFrame(ctx context.Context, f *wire.Frame, o *SendOptions, queued func()) error {
	var scratch [4][]byte
	return l.send(ctx, f.Parts(scratch[:0]), f.Size(), o, queued)
}

// send implements SendParts for a message of size bytes.
func (l *Link) send(ctx context.Context, parts [][]byte, size int, o *SendOptions, queued func()) error {
	if size > LargeMessage {
		o.Reader.HandOffRead()
	}
	l.mu.Lock()
	if l.isOpen() && l.queue.keepsUp(size) && l.hasSpace(size, o) {
		l.queue.addDirect(o.Kind, size, parts)
		notify(queued)
		l.flushFor(o)
		return nil
	}
	t := l.transferFor(o)
	if err := l.awaitSpace(ctx, t, size, o); err != nil {
		l.queue.forget(t)
		l.mu.Unlock()
		return err
	}
	l.queue.add(t, o.Kind, size, parts, o.Control)
	notify(queued)
	if size <= LargeMessage && !o.Wait {
		l.flushFor(o)
		return nil
	}
	defer l.mu.Unlock()
	return l.awaitTurn(ctx, t, size, o.Reader)
}

func sizeOf(parts [][]byte) (size int) {
	for _, p := range parts {
		size += len(p)
	}
	return size
}

func notify(queued func()) {
	if queued != nil {
		queued()
	}
}

// flushFor flushes after a message. It releases mu, which must be held.
func (l *Link) flushFor(o *SendOptions) {
	if o.Stream != nil && o.Reader == nil {
		l.flushStream(o.Stream)
	} else {
		l.flushFrom(o.Reader)
	}
}

// transferFor returns the transfer in which a message waits; mu is held.
func (l *Link) transferFor(o *SendOptions) *transfer {
	var t *transfer
	if o.Stream != nil {
		t = &o.Stream.transfer
	} else {
		t = &transfer{deadline: o.Deadline, setTimeout: o.SetTimeout}
	}
	if t.list == nil {
		t.caller = o.Caller
	}
	if o.Call != (Call{}) {
		l.queue.track(t, o.Call)
	}
	if expirer, call, kind := o.Expirer, o.Call, o.Kind; expirer != nil && !o.Deadline.IsZero() {
		t.expiry = time.AfterFunc(time.Until(o.Deadline), func() {
			if l.withdrawTracked(call, t) {
				expirer.Expired(call, kind)
			}
		})
	}
	return t
}

// hasSpace reports whether a sender may queue a message; mu is held. Urgent and short ones have a reserve, and so have those
// of another caller, or bulk transfers would keep them out.
func (l *Link) hasSpace(size int, o *SendOptions) bool {
	limit := l.cfg.QueueBytes
	switch {
	case size > LargeMessage:
		return l.queue.admits(size, limit) || l.queue.isShort(size) || l.queue.isNewCaller(o.Caller)
	case o.Control:
	case size <= promptBytes && (o.Stream == nil || o.Stream.transfer.empty()), l.queue.isNewCaller(o.Caller):
		limit -= limit / 16
	default:
		limit -= limit / 8
	}
	return l.queue.admits(size, limit)
}

// awaitSpace waits until a message may be added to t. mu is held, except while waiting.
func (l *Link) awaitSpace(ctx context.Context, t *transfer, size int, o *SendOptions) error {
	for {
		var freed <-chan struct{}
		switch {
		case !l.isOpen():
			return l.checkOpen()
		case t.withdrawn:
			return errWithdrawn
		case len(t.records()) >= streamBytes && o.Call == (Call{}):
		case l.hasSpace(size, o):
			return nil
		default:
			freed = l.spaceSignal()
		}
		if !l.wait(ctx, t, freed, o.Reader) {
			return fmt.Errorf("connection to %s: waiting for queue space to send %d bytes: %w", l.peer, size, context.Cause(ctx))
		}
	}
}

// awaitTurn waits until the last message of t has gone to the output. mu is held, except while waiting.
func (l *Link) awaitTurn(ctx context.Context, t *transfer, size int, reader *Link) error {
	large := t.large
	for canceled := false; ; canceled = !l.wait(ctx, t, nil, reader) {
		switch {
		case large == nil && t.empty() && !t.withdrawn, large != nil && large.left == 0:
			return nil
		case l.err != nil, t.withdrawn && l.closing != nil:
			return l.checkOpen()
		case t.withdrawn:
			return errWithdrawn
		case !canceled:
			continue
		case large == nil:
			l.withdraw(t)
		case t.large == nil:
			return nil // its fragments have begun
		default:
			l.queue.withdrawLarge(t)
			l.afterWithdrawal()
		}
		return fmt.Errorf("connection to %s: sending %d bytes: %w", l.peer, size, context.Cause(ctx))
	}
}

// wait waits until t or the link changes, or freed is closed. It reports false if ctx is done. mu is held, except while
// waiting.
func (l *Link) wait(ctx context.Context, t *transfer, freed <-chan struct{}, reader *Link) bool {
	changed := t.changes()
	l.flushAsync() // the flush may be deferred to the reader, which may be this goroutine
	l.mu.Unlock()
	defer l.mu.Lock()
	cmp.Or(reader, l).HandOffRead()
	select {
	case <-changed:
	case <-freed:
	case <-l.done:
	case <-ctx.Done():
		return false
	}
	return true
}

// Queue queues a small message without blocking, and the caller must call [Link.FlushFrom] afterwards. If the message
// is large or the queue is full, the error matches [ErrQueueFull].
func (l *Link) Queue(parts [][]byte, o *SendOptions) error {
	size := sizeOf(parts)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkOpen(); err != nil {
		return err
	}
	if size > LargeMessage || !l.hasSpace(size, o) {
		return l.queueFull(size)
	}
	l.add(parts, size, o)
	return nil
}

// TrySend queues a copy of a control message, without blocking. It is meant for read loops: messages
// queued by a Handler are written together once Serve has drained its input.
//
// TrySend may use twice Config.QueueBytes, so that a read loop can still send a rejection when senders have filled the
// queue. The error matches [ErrQueueFull] if the queue is full, and [ErrClosed] if the link is closing or has ended.
func (l *Link) TrySend(kind Kind, data []byte) error {
	if len(data) > LargeMessage {
		data = bytes.Clone(data)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.checkOpen(); err != nil {
		return err
	}
	if !l.queue.admits(len(data), 2*l.cfg.QueueBytes) {
		return l.queueFull(len(data))
	}
	l.add([][]byte{data}, len(data), &SendOptions{Kind: kind, Control: true})
	l.scheduleFlush()
	return nil
}

// add queues a message for which there is space; mu is held.
func (l *Link) add(parts [][]byte, size int, o *SendOptions) {
	if l.queue.keepsUp(size) {
		l.queue.addDirect(o.Kind, size, parts)
	} else {
		l.queue.add(l.transferFor(o), o.Kind, size, parts, o.Control)
	}
}

// Withdraw drops the message of a call, and what precedes it in its stream. It reports false if there is no such message,
// or if it is too late: the peer then receives it unless the link fails. It does not block.
func (l *Link) Withdraw(call Call) bool { return l.withdrawTracked(call, nil) }

// withdrawTracked is Withdraw. If only is not nil, it withdraws no other transfer.
func (l *Link) withdrawTracked(call Call, only *transfer) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.queue.calls[call]
	if t == nil || only != nil && t != only {
		return false
	}
	l.withdraw(t)
	return true
}

// withdraw drops the messages of t; mu is held.
func (l *Link) withdraw(t *transfer) {
	l.queue.withdraw(t)
	l.afterWithdrawal()
}

func (l *Link) afterWithdrawal() {
	l.wakeWaiters()
	if !l.queue.empty() {
		l.flushAsync() // for the abort of a lane
	}
}

func (l *Link) queueFull(size int) error {
	return &wrappedError{
		fmt.Sprintf("connection to %s: %v: %d bytes not yet read by the peer", l.peer, ErrQueueFull, l.queue.costLike(size)),
		[]error{ErrQueueFull},
	}
}

// isOpen reports whether messages may be queued; mu is held.
func (l *Link) isOpen() bool { return l.err == nil && l.closing == nil }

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
