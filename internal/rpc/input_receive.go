package rpc

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
	"github.com/mpreg/mpreg/internal/wire/chunk"
)

// The window of an input stream adapts to its rate, because the receiver reserves memory for all of it:
// thousands of slow streams cost little, and an upload fills the connection. It doubles if half of it is
// consumed within inputResizeInterval and the node has memory to spare, and otherwise halves.
const (
	minInputWindow      = 16 << 10
	maxInputWindow      = 2 << 20
	inputResizeInterval = time.Second
)

// inputWaitNotice is how long a function waits for an item before the sender is told so, by a PULL without
// credit. The next PULL follows as soon as the function has an item. See [WaitObserver].
const inputWaitNotice = time.Second

// A Budget accounts for the memory of input streams. Its methods must not block.
type Budget interface {
	// TryReserve charges bytes if there is memory to spare, and reports whether it did.
	TryReserve(bytes int64) bool
	// Charge adjusts the charged bytes unconditionally.
	Charge(bytes int64)
}

// InputReceiver is the [wire.Source] of an incoming call's input stream. The read loop fills it. It grants
// no credit until the first item is requested.
type InputReceiver struct {
	peer    *Peer
	id      uint64
	budget  Budget
	arrived chan struct{} // signaled on a new item or err

	// Used only by the goroutine that reads the stream.
	last    chunk.Item  // returned by Next
	notice  *time.Timer // of inputWaitNotice
	noticed bool        // the latest PULL had no credit

	mu        sync.Mutex
	queue     fifo[chunk.Item]
	err       error // follows the queued items; io.EOF after END
	count     int64 // items received
	window    int64 // 0 before the first credit
	credit    int64 // granted and not yet used
	queued    int64 // cost of the queued items
	charged   int64 // to the budget
	grantedAt time.Time
}

// NewInputReceiver returns the receiver for the input stream of the peer's request id. The [Owner] must
// return it from Input, and close it when the request ends.
func (p *Peer) NewInputReceiver(id uint64, budget Budget) *InputReceiver {
	return &InputReceiver{peer: p, id: id, budget: budget, arrived: make(chan struct{}, 1)}
}

// Next implements [wire.Source].
func (r *InputReceiver) Next(ctx context.Context) (codec.Value, error) {
	for {
		ok, credit, err := r.take()
		if credit > 0 {
			r.pull(ctx, credit)
		}
		if ok || err != nil {
			return r.last.Value, err
		}
		if r.notice == nil {
			r.notice = time.NewTimer(inputWaitNotice)
		} else if !r.noticed {
			r.notice.Reset(inputWaitNotice)
		}
		select {
		case <-r.arrived:
		case <-r.notice.C:
			r.pull(ctx, 0)
		case <-ctx.Done():
			return codec.Value{}, rpcerr.FromContext(ctx, rpcerr.ExecutedYes)
		}
	}
}

// Recycle implements [chunk.Recycler].
func (r *InputReceiver) Recycle() { r.last.Free() }

// pull sends a PULL.
func (r *InputReceiver) pull(ctx context.Context, credit int64) {
	r.noticed = credit == 0
	f := r.peer.NewFrame()
	f.Pull(r.id, credit)
	_ = r.peer.Write(ctx, f, nil) // a lost link cancels ctx
}

// take moves the oldest item, if any, to last, and returns the credit to grant now.
func (r *InputReceiver) take() (ok bool, credit int64, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.last, ok = r.queue.pop(); ok {
		r.queued -= wire.InputCost(r.last.Value)
	} else {
		err = r.err
	}
	if r.err == nil && r.credit+r.queued <= r.window/2 {
		r.resize()
		credit = r.window - r.credit - r.queued
	}
	if ok && r.noticed && r.err == nil {
		credit = max(credit, 1)
	}
	r.credit += credit
	r.settle()
	return ok, credit, err
}

// resize adapts the window when half of it has been consumed. mu is held.
func (r *InputReceiver) resize() {
	now := time.Now()
	switch {
	case now.Sub(r.grantedAt) >= inputResizeInterval:
		r.window = max(r.window/2, minInputWindow)
	case r.window < maxInputWindow && r.budget.TryReserve(r.window):
		r.charged += r.window
		r.window *= 2
	}
	r.grantedAt = now
}

// settle charges the budget for the window, or for the queue if a large item has made that larger. mu is held.
func (r *InputReceiver) settle() {
	if due := max(r.window, r.queued); due != r.charged {
		r.budget.Charge(due - r.charged)
		r.charged = due
	}
}

// add queues an item. Exceeding the window fails the stream; otherwise the peer could use unbounded memory.
func (r *InputReceiver) add(item chunk.Item) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch cost := wire.InputCost(item.Value); {
	case r.err != nil:
	case r.credit <= 0:
		r.err = rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedYes, "the caller exceeded the input stream's flow control window")
	default:
		r.queue.push(item)
		r.count, r.credit, r.queued = r.count+1, r.credit-cost, r.queued+cost
		r.settle()
	}
	signal(r.arrived)
}

// end completes the stream if all of the given number of items have arrived.
func (r *InputReceiver) end(items int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.err != nil:
	case items == r.count:
		r.err = io.EOF
	default:
		r.err = rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedYes, "incomplete input stream: the caller reported %d items, received %d", items, r.count)
	}
	signal(r.arrived)
}

// fail ends the stream with e after the queued items, unless it has already ended.
func (r *InputReceiver) fail(e *rpcerr.Error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.err == nil {
		r.err = e.WithExecuted(rpcerr.ExecutedYes)
	}
	signal(r.arrived)
}

// Close drops the unread items and releases their memory. r may be nil.
func (r *InputReceiver) Close() {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.err = rpcerr.New(rpcerr.Canceled, rpcerr.ExecutedYes, "the call has ended")
	r.queue, r.window, r.queued = fifo[chunk.Item]{}, 0, 0
	r.settle()
	signal(r.arrived)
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
	var segment []byte
	if !owned {
		segment = chunk.Segment(len(body))
		body = append(segment, body...)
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
