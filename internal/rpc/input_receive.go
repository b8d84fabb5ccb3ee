package rpc

import (
	"context"
	"io"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/flow"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/internal/wire/chunk"
)

// inputWindow is the window with which an input stream starts. It is small because the node reserves memory for all of it.
var inputWindow = flow.Amount{Bytes: 16 << 10}

// inputWaitNotice is how long a function waits for an item before the sender is told so, by a PULL without
// credit. The next PULL follows as soon as the function has an item. See [WaitObserver].
const inputWaitNotice = time.Second

// InputReceiver is the [wire.Source] of an incoming call's input stream. The read loop fills it. It grants
// no credit until the first item is requested.
type InputReceiver struct {
	peer     *Peer
	id       uint64
	function string
	queue    *flow.Queue[inputEntry]
	ended    atomic.Bool // the last entry is queued
	closed   atomic.Bool
	lockstep atomic.Bool
	count    int64 // items received; owned by the read loop

	// Used only by the goroutine that reads the stream.
	opened  bool        // the first credit was granted
	taken   int         // items since the last wait
	last    chunk.Item  // returned by Next
	notice  *time.Timer // of inputWaitNotice
	noticed bool        // the latest PULL had no credit
}

// inputEntry is an item or, if err is not nil, the end of the stream.
type inputEntry struct {
	item chunk.Item
	err  error // io.EOF after END
}

// NewInputReceiver returns the receiver for the input stream of the peer's request r with the given id. The [Owner] must
// return it from Input, and close it when the request ends.
func (p *Peer) NewInputReceiver(id uint64, r *wire.Request, budget flow.Budget) *InputReceiver {
	queue := flow.NewQueue[inputEntry](flow.Config{Initial: inputWindow, Budget: budget})
	return &InputReceiver{peer: p, id: id, function: lastFunction(r), queue: queue}
}

// Next implements [wire.Source].
func (r *InputReceiver) Next(ctx context.Context) (codec.Value, error) {
	if !r.opened && !r.ended.Load() {
		r.opened = true
		r.pull(ctx, r.queue.Open(r.peer.inputWindows.Take(r.function)).Bytes)
	}
	for {
		e, ok := r.take(ctx)
		r.last = e.item
		if e.err == io.EOF { //nolint:errorlint // only END has this value
			r.peer.inputWindows.Put(r.function, r.queue.Close())
		}
		if ok {
			r.taken++
			return e.item.Value, e.err
		}
		if err := r.wait(ctx); err != nil {
			return codec.Value{}, err
		}
	}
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
	if r.readInLockstep(ctx) {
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
		r.pull(ctx, 0)
	case <-ctx.Done():
		return rpcerr.FromContext(ctx, rpcerr.ExecutedYes)
	}
	return nil
}

// Recycle implements [chunk.Recycler].
func (r *InputReceiver) Recycle() { r.last.Free() }

// pull sends a PULL.
func (r *InputReceiver) pull(ctx context.Context, credit int64) {
	r.noticed = credit == 0
	f := r.peer.NewFrame()
	f.Pull(r.id, credit)
	_ = r.peer.Write(ctx, f) // a lost link cancels ctx
}

// add queues an item. Exceeding the window fails the stream; otherwise the peer could use unbounded memory.
func (r *InputReceiver) add(item chunk.Item) {
	r.noteItem()
	switch {
	case r.ended.Load():
	case r.queue.Push(inputEntry{item: item}, wire.InputCost(item.Value)):
		r.count++
	default:
		r.fail(rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedYes, "the caller exceeded the input stream's flow control window"))
	}
}

// end completes the stream if all of the given number of items have arrived.
func (r *InputReceiver) end(items int64) {
	if items == r.count {
		r.finish(io.EOF)
		return
	}
	r.fail(rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedYes, "incomplete input stream: the caller reported %d items, received %d", items, r.count))
}

// fail ends the stream with e.
func (r *InputReceiver) fail(e *rpcerr.Error) { r.finish(e.WithExecuted(rpcerr.ExecutedYes)) }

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
	r.leaveLockstep()
}

// onInput handles an INPUT or END. body may be retained only if owned.
func (p *Peer) onInput(head wire.FrameHeader, body []byte, owned bool) {
	r := p.owner.Input(head.ID)
	if r == nil {
		return // the call has finished
	}
	if head.Kind == wire.KindEnd {
		if items, err := wire.DecodeEnd(body); err != nil {
			r.fail(frameError(err))
		} else {
			r.end(items)
		}
		return
	}
	var segment *chunk.Segment
	if !owned {
		segment = chunk.NewSegment(len(body))
		body = append(segment.Buffer(), body...)
	}
	if item, err := wire.DecodeInputItem(body, p.codecs); err != nil {
		r.fail(frameError(err))
	} else {
		r.add(chunk.Item{Value: item, Segment: segment})
	}
}

// FailInput fails the input stream of the peer's request id, one of whose frames was discarded. Otherwise
// the function would miss an item without noticing.
func (p *Peer) FailInput(id uint64, e *rpcerr.Error) {
	if r := p.owner.Input(id); r != nil {
		r.fail(e)
	}
}
