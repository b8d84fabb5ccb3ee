package session

import (
	"context"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/flow"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// openWindow sets up flow control for the messages that precede the response.
func (r *pendingRequest) openWindow(request *wire.Request) {
	s := r.session
	newCredit := flow.NewCredit
	if s.peer != nil && !s.peer.AdaptsWindows() {
		newCredit = flow.NewFixedCredit
	}
	window := newSendWindow(newCredit(flow.Amount{Items: int64(request.Window), Bytes: request.WindowBytes}))
	window.initialBytes = request.WindowBytes
	s.mu.Lock()
	defer s.mu.Unlock()
	r.window = window
}

// addCredit extends a request's window. The request may already have finished.
func (s *session) addCredit(key requestKey, credit flow.Amount) {
	s.mu.Lock()
	r := s.pending.get(key)
	var window *sendWindow
	if r != nil {
		window = r.window
	}
	s.mu.Unlock()
	if window != nil {
		window.credit.Add(credit)
	}
}

// Item implements [engine.Responder].
func (r *pendingRequest) Item(ctx context.Context, command string, seq int64, v codec.Value) error {
	var err error
	if r.session.peer != nil {
		err = r.sendItemFrame(ctx, v)
	} else {
		err = r.sendItemJSON(ctx, command, seq, v)
	}
	if err == nil {
		return nil
	}
	if _, hasCode := rpcerr.Find(err); hasCode {
		return err
	}
	// The link is lost, which the session will soon notice. The function is not at fault.
	return rpcerr.New(rpcerr.Canceled, rpcerr.ExecutedYes, "caller stopped reading the stream: %w", err)
}

func (r *pendingRequest) sendItemFrame(ctx context.Context, v codec.Value) error {
	peer := r.session.peer
	v, err := peer.Readable(v)
	if err != nil {
		return err
	}
	if !r.window.credit.Spend(ctx, int64(len(v.Bytes()))) {
		return rpcerr.FromContext(ctx, rpcerr.ExecutedYes)
	}
	f := peer.NewFrame()
	if err := f.Item(r.key.id, v, r.session.responseLimit()); err != nil {
		return err
	}
	return r.streamFrame(ctx, f)
}

// sendItemJSON sends an item, whose size in this protocol is that of its message.
func (r *pendingRequest) sendItemJSON(ctx context.Context, command string, seq int64, v codec.Value) error {
	if !r.window.credit.Wait(ctx) { // before the copy, which a paused stream should not hold
		return rpcerr.FromContext(ctx, rpcerr.ExecutedYes)
	}
	items := wire.ItemStream{
		U: r.key.u, Command: command, WindowBytes: r.window.initialBytes,
		MaxBytes: r.session.node.Config.MaxMessageBytes, Attach: r.attach,
	}
	buf := link.GetBuffer()
	defer link.PutBuffer(buf)
	var err error
	if *buf, err = items.Append((*buf)[:0], seq, v); err != nil {
		return err
	}
	r.window.credit.Spend(ctx, int64(len(*buf))) // does not wait
	return r.streamJSON(ctx, *buf)
}

// Event implements [engine.Responder].
func (r *pendingRequest) Event(e *wire.Event) {
	if err := r.sendEvent(e); err != nil {
		r.session.log.Debug("event not sent", "request", r.key.String(), "command", e.Name, "err", err)
	}
}

func (r *pendingRequest) sendEvent(e *wire.Event) error {
	if r.session.peer == nil {
		message, err := wire.AppendEvent(nil, r.key.u, e)
		if err != nil {
			return err
		}
		return r.streamJSON(&r.requestContext, message)
	}
	f := r.session.peer.NewFrame()
	if err := f.Event(r.key.id, e); err != nil {
		return err
	}
	return r.streamFrame(&r.requestContext, f)
}

// streamFrame sends a frame that precedes the response.
func (r *pendingRequest) streamFrame(ctx context.Context, f *wire.Frame) error {
	if err := r.window.lock(ctx); err != nil {
		return err
	}
	defer r.window.unlock()
	return r.session.peer.WriteWith(ctx, f, &link.SendOptions{Caller: r.decoded.CallerKey, Stream: &r.window.stream}, nil)
}

// streamJSON sends a message that precedes the response.
func (r *pendingRequest) streamJSON(ctx context.Context, message []byte) error {
	if err := r.window.lock(ctx); err != nil {
		return err
	}
	defer r.window.unlock()
	o := link.SendOptions{Kind: r.kindOf(message), Stream: &r.window.stream}
	return r.session.link.SendParts(ctx, [][]byte{message}, o, nil)
}
