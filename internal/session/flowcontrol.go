package session

import (
	"context"
	"errors"
	"math"
	"sync"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// sendWindow is what goes to the caller of a request before the response: events, and the items of
// a stream, within the window that the caller allows.
type sendWindow struct {
	turn chan struct{} // holds a token; the goroutine that takes it may write

	over bool // the response is on its way; guarded by turn

	mu    sync.Mutex
	items int64         // how many more may be sent
	bytes int64         // how many bytes of items may be sent
	most  int64         // the value of bytes when no item is under way
	grown chan struct{} // closed when there is more room; nil if no item waits for it
}

// newOutflow returns the flow of a request. What is 0 in the request's window is not bounded.
func newOutflow(r *wire.Request) *sendWindow {
	o := &sendWindow{turn: make(chan struct{}, 1), items: int64(r.Window), bytes: r.WindowBytes}
	o.turn <- struct{}{}
	if r.Window == 0 {
		o.items = math.MaxInt64
	}
	if r.WindowBytes == 0 {
		o.bytes = math.MaxInt64
	}
	o.most = o.bytes
	return o
}

// credit allows for more items and bytes. A read loop calls it with numbers of the other end,
// so the sums must not overflow.
func (o *sendWindow) credit(items, bytes uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.items = add(o.items, items)
	o.bytes = min(add(o.bytes, bytes), o.most)
	if o.grown != nil {
		close(o.grown)
		o.grown = nil
	}
}

// add returns n + more, or the largest int64 if the sum is larger.
func add(n int64, more uint64) int64 {
	if more > uint64(math.MaxInt64-max(n, 0)) {
		return math.MaxInt64
	}
	return n + int64(more)
}

// take waits until an item of size bytes may be sent. An item that is larger than the whole
// window may be sent when no other is under way.
func (o *sendWindow) take(ctx context.Context, size int64) error {
	for {
		o.mu.Lock()
		if o.items > 0 && (o.bytes >= size || o.bytes == o.most) {
			o.items--
			o.bytes -= size
			o.mu.Unlock()
			return nil
		}
		if o.grown == nil {
			o.grown = make(chan struct{})
		}
		grown := o.grown
		o.mu.Unlock()
		select {
		case <-grown:
		case <-ctx.Done():
			return rpcerr.FromContext(ctx, rpcerr.ExecutedYes)
		}
	}
}

var errAnswered = errors.New("the request was answered already")

// send calls write, unless the response is on its way: nothing may come behind that.
func (o *sendWindow) send(ctx context.Context, write func() error) error {
	select {
	case <-o.turn:
	case <-ctx.Done():
		return rpcerr.FromContext(ctx, rpcerr.ExecutedYes)
	}
	defer func() { o.turn <- struct{}{} }()
	if o.over {
		return errAnswered
	}
	return write()
}

// end stops the flow. It is called before the response is written.
func (o *sendWindow) end() {
	<-o.turn
	o.over = true
	o.turn <- struct{}{}
}

// openFlow opens the flow of a request that asks for items or events.
func (r *pendingRequest) openFlow(request *wire.Request) {
	flow := newOutflow(request)
	r.session.mu.Lock()
	r.flow = flow
	r.session.mu.Unlock()
}

// allow lets the request with this key send more items. There may be no such request any more,
// because its last item may have been sent.
func (s *session) allow(key requestKey, items, bytes uint64) {
	s.mu.Lock()
	r := s.pending.get(key)
	var flow *sendWindow
	if r != nil {
		flow = r.flow
	}
	s.mu.Unlock()
	if flow != nil {
		flow.credit(items, bytes)
	}
}

// Item implements [replyTo].
func (r *pendingRequest) Item(ctx context.Context, command string, seq int64, v codec.Value) error {
	if err := r.flow.take(ctx, int64(len(v.Bytes()))); err != nil {
		return err
	}
	err := r.flow.send(ctx, func() error { return r.session.sendItem(ctx, r, command, seq, v) })
	if _, told := rpcerr.Find(err); err == nil || told {
		return err
	}
	if _, unfit := errors.AsType[*wire.Error](err); unfit {
		return err
	}
	// The link is lost, and the session is about to notice that. The function is not at fault.
	return rpcerr.New(rpcerr.Canceled, rpcerr.ExecutedYes, "the caller takes no more items: %w", err)
}

// sendItem writes an item of a stream.
func (s *session) sendItem(ctx context.Context, r *pendingRequest, command string, seq int64, v codec.Value) error {
	if s.Peer == nil {
		buf := link.GetBuffer()
		defer link.PutBuffer(buf)
		var err error
		if *buf, err = wire.AppendItem((*buf)[:0], r.key.u, command, seq, v, s.node.Config.MaxMessageBytes); err != nil {
			return err
		}
		return s.link.Send(ctx, r.kind, *buf, nil)
	}
	f := s.Peer.NewFrame()
	if err := f.Item(r.key.id, v, s.answerLimit()); err != nil {
		return err
	}
	return s.Peer.Write(ctx, f, nil)
}

// Event implements [replyTo].
func (r *pendingRequest) Event(e *wire.Event) {
	s := r.session
	err := r.flow.send(&r.RequestContext, func() error {
		if s.Peer == nil {
			message, err := wire.AppendEvent(nil, r.key.u, e)
			if err != nil {
				return err
			}
			return s.link.Send(&r.RequestContext, r.kind, message, nil)
		}
		f := s.Peer.NewFrame()
		if err := f.Event(r.key.id, e); err != nil {
			return err
		}
		return s.Peer.Write(&r.RequestContext, f, nil)
	})
	if err != nil {
		s.log.Debug("event not sent", "request", r.key.String(), "command", e.Name, "err", err)
	}
}
