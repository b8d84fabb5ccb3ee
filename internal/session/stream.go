package session

import (
	"context"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// openWindow sets up flow control for a request that asks for items or events.
func (r *pendingRequest) openWindow(request *wire.Request) {
	window := newSendWindow(request)
	r.session.mu.Lock()
	r.window = window
	r.session.mu.Unlock()
}

// addCredit extends a request's window. The request may already have finished.
func (s *session) addCredit(key requestKey, items, bytes uint64) {
	s.mu.Lock()
	r := s.pending.get(key)
	var window *sendWindow
	if r != nil {
		window = r.window
	}
	s.mu.Unlock()
	if window != nil {
		window.credit(items, bytes)
	}
}

// Item implements [engine.Responder].
func (r *pendingRequest) Item(ctx context.Context, command string, seq int64, v codec.Value) error {
	if err := r.window.acquire(ctx, int64(len(v.Bytes()))); err != nil {
		return err
	}
	err := r.window.send(ctx, func() error { return r.session.sendItem(ctx, r, command, seq, v) })
	if _, hasCode := rpcerr.Find(err); err == nil || hasCode {
		return err
	}
	// The link is lost, which the session will soon notice. The function is not at fault.
	return rpcerr.New(rpcerr.Canceled, rpcerr.ExecutedYes, "caller stopped reading the stream: %w", err)
}

func (s *session) sendItem(ctx context.Context, r *pendingRequest, command string, seq int64, v codec.Value) error {
	if s.peer == nil {
		buf := link.GetBuffer()
		defer link.PutBuffer(buf)
		encode := wire.AppendItem
		if r.attach {
			encode = wire.AppendAttachedItem
		}
		var err error
		if *buf, err = encode((*buf)[:0], r.key.u, command, seq, v, s.node.Config.MaxMessageBytes); err != nil {
			return err
		}
		return s.link.Send(ctx, r.kindOf(*buf), *buf, nil)
	}
	v, err := s.peer.Readable(v)
	if err != nil {
		return err
	}
	f := s.peer.NewFrame()
	if err := f.Item(r.key.id, v, s.responseLimit()); err != nil {
		return err
	}
	return s.peer.Write(ctx, f, nil)
}

// Event implements [engine.Responder].
func (r *pendingRequest) Event(e *wire.Event) {
	s := r.session
	err := r.window.send(&r.requestContext, func() error {
		if s.peer == nil {
			message, err := wire.AppendEvent(nil, r.key.u, e)
			if err != nil {
				return err
			}
			return s.link.Send(&r.requestContext, r.kind, message, nil)
		}
		f := s.peer.NewFrame()
		if err := f.Event(r.key.id, e); err != nil {
			return err
		}
		return s.peer.Write(&r.requestContext, f, nil)
	})
	if err != nil {
		s.log.Debug("event not sent", "request", r.key.String(), "command", e.Name, "err", err)
	}
}
