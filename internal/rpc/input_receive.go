package rpc

import (
	"context"
	"io"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/flow"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/internal/wire/chunk"
)

// inputWindow is the window with which an input stream starts. It is small because the node reserves memory for all of it.
var inputWindow = flow.Amount{Bytes: 16 << 10}

// inputWaitNotice is how long a function waits for an item before the sender is told so, by a pull without
// credit. The next pull follows as soon as the function has an item. See [WaitObserver].
const inputWaitNotice = time.Second

// InputConfig connects an [InputReceiver] to its protocol.
type InputConfig struct {
	Budget   flow.Budget
	Windows  *flow.History // of the link's earlier input streams
	Function string        // names the stream in Windows

	// Pull sends credit. It may ignore an error, because a lost link cancels ctx.
	Pull func(ctx context.Context, credit int64)
	// Decode returns the item in a message that was passed to [InputReceiver.AddMessage], and may alias it. It is nil
	// on a framed link, whose items are cheap enough for the read loop to decode.
	Decode func(message []byte) (codec.Value, error)
}

// InputReceiver is the [wire.Source] of an incoming call's input stream, in either protocol. The read loop fills it.
// It grants no credit until the first item is requested.
type InputReceiver struct {
	cfg      InputConfig
	peer     *Peer // nil on a JSON link
	queue    *flow.Queue[inputEntry]
	pulled   atomic.Bool // the first credit was granted
	ended    atomic.Bool // the last entry is queued
	closed   atomic.Bool
	lockstep atomic.Bool
	busy     atomic.Bool // the items are relayed to a function that is not waiting for one
	count    int64       // items received; owned by the read loop

	// Used only by the goroutine that reads the stream.
	taken   int         // items since the last wait
	last    chunk.Item  // returned by Next
	notice  *time.Timer // of inputWaitNotice
	noticed bool        // the latest pull had no credit
}

// inputEntry is an item or, if err is not nil, the end of the stream.
type inputEntry struct {
	item chunk.Item
	err  error // io.EOF after End
}

// NewInputReceiver returns the receiver of an input stream. The caller must close it when the request ends.
func NewInputReceiver(cfg InputConfig) *InputReceiver {
	return &InputReceiver{cfg: cfg, queue: flow.NewQueue[inputEntry](flow.Config{Initial: inputWindow, Budget: cfg.Budget})}
}

// Next implements [wire.Source].
func (r *InputReceiver) Next(ctx context.Context) (codec.Value, error) {
	if !r.pulled.Load() && !r.ended.Load() {
		r.pulled.Store(true)
		r.pull(ctx, r.queue.Open(r.cfg.Windows.Take(r.cfg.Function)).Bytes)
	}
	for {
		e, ok := r.take(ctx)
		r.last = e.item
		if e.err == io.EOF { //nolint:errorlint // only End has this value
			r.cfg.Windows.Put(r.cfg.Function, r.queue.Close())
		}
		if ok {
			r.taken++
			return r.decode(e)
		}
		if err := r.wait(ctx); err != nil {
			return codec.Value{}, err
		}
	}
}

// decode returns the item of an entry, or its error.
func (r *InputReceiver) decode(e inputEntry) (codec.Value, error) {
	if e.err != nil || r.cfg.Decode == nil {
		return e.item.Value, e.err
	}
	item, err := r.cfg.Decode(e.item.Value.Bytes())
	if err != nil {
		return codec.Value{}, frameError(err).WithExecuted(rpcerr.ExecutedYes)
	}
	return item, nil
}

// take removes the oldest entry, if there is one, and grants the credit that is due.
func (r *InputReceiver) take(ctx context.Context) (inputEntry, bool) {
	e, ok, credit := r.queue.Next()
	if ok && r.noticed && credit.Bytes == 0 {
		credit = flow.Amount{Bytes: 1}
		r.queue.Extend(credit)
	}
	if credit.Bytes > 0 && !r.ended.Load() {
		r.pull(ctx, credit.Bytes)
	}
	return e, ok
}

// wait waits until an entry may have arrived.
func (r *InputReceiver) wait(ctx context.Context) error {
	if r.closed.Load() {
		return rpcerr.New(rpcerr.Canceled, rpcerr.ExecutedYes, "the call has ended")
	}
	if r.peer != nil && r.readInLockstep(ctx) {
		return nil
	}
	if r.notice == nil {
		r.notice = time.NewTimer(inputWaitNotice)
	} else if !r.noticed {
		r.notice.Reset(inputWaitNotice)
	}
	select {
	case <-r.queue.Arrived():
	case <-r.notice.C:
		if !r.busy.Load() {
			r.pull(ctx, 0)
		}
	case <-ctx.Done():
		return rpcerr.FromContext(ctx, rpcerr.ExecutedYes)
	}
	return nil
}

// Recycle implements [chunk.Recycler].
func (r *InputReceiver) Recycle() { r.last.Free() }

// Pulled reports whether an item was requested, which proves that the function runs. r may be nil.
func (r *InputReceiver) Pulled() bool { return r != nil && r.pulled.Load() }

// SetWaiting implements [WaitObserver].
func (r *InputReceiver) SetWaiting(waiting bool) { r.busy.Store(!waiting) }

func (r *InputReceiver) pull(ctx context.Context, credit int64) {
	r.noticed = credit == 0
	r.cfg.Pull(ctx, credit)
}

// AddMessage queues the message of an item, which l is delivering, for [InputConfig.Decode].
func (r *InputReceiver) AddMessage(l *link.Link, message []byte) {
	message, segment := retain(l, message, len(message) > link.LargeMessage)
	r.add(chunk.Item{Value: codec.Raw(codec.JSON{}, message), Segment: segment})
}

// retain returns the end of the message that l is delivering, in memory that the read loop does not reuse. segment is
// the buffer that holds the result, if that buffer is pooled.
func retain(l *link.Link, data []byte, owned bool) (_, segment []byte) {
	if owned {
		return data, nil
	}
	if buffer := l.TakeBuffer(data); buffer != nil {
		return data, buffer
	}
	return chunk.Join(nil, data)
}

// add queues an item. Exceeding the window fails the stream; otherwise the peer could use unbounded memory.
func (r *InputReceiver) add(item chunk.Item) {
	r.noteItem()
	switch {
	case r.ended.Load():
	case r.queue.Push(inputEntry{item: item}, wire.InputCost(len(item.Value.Bytes()))):
		r.count++
	default:
		r.Fail(rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedYes, "the caller exceeded the input stream's flow control window"))
	}
}

// End completes the stream if all of the given number of items have arrived.
func (r *InputReceiver) End(items int64) {
	if items == r.count {
		r.finish(io.EOF)
		return
	}
	if items == wire.FailedInput {
		r.Fail(rpcerr.New(rpcerr.Canceled, rpcerr.ExecutedYes, "the caller's input stream has failed"))
		return
	}
	r.Fail(rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedYes, "incomplete input stream: the caller reported %d items, received %d", items, r.count))
}

// Fail ends the stream with e. It must be called if a message of the stream is discarded, or the function would miss
// an item without noticing.
func (r *InputReceiver) Fail(e *rpcerr.Error) { r.finish(e.WithExecuted(rpcerr.ExecutedYes)) }

// finish ends the stream with err after the queued items, unless it has already ended.
func (r *InputReceiver) finish(err error) {
	if !r.ended.Swap(true) {
		r.queue.PushFree(inputEntry{err: err})
	}
}

// Close drops the unread items and releases their memory. r may be nil.
func (r *InputReceiver) Close() {
	if r == nil {
		return
	}
	r.ended.Store(true)
	r.closed.Store(true)
	r.queue.Close()
	if r.peer != nil {
		r.leaveLockstep()
	}
}
