package rpc

import (
	"context"
	"errors"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/wire"
)

// A ResponseHandler receives the response to a request, so that no goroutine has to wait for it.
type ResponseHandler interface {
	// HandleResponse receives one of frame, large and err, and must not block. With a frame it runs as the
	// link's handler, so it may call [link.Link.RunInline]. frame is valid until it returns, or until that
	// task does.
	HandleResponse(frame []byte, large *link.Large, err error)
}

// Pending is the state of a request that was started. It may be reused once Start has returned and the
// response was handled.
type Pending struct{ reply reply }

// ErrLostUnsent means that Start sent nothing, but that its handler is called with the loss of the link.
var ErrLostUnsent = errors.New("connection lost before the request was sent")

// errTooLarge means that only [Peer.Do] can send or reject a request.
var errTooLarge = errors.New("request is too large to send without blocking")

// Start queues a request with the deadline of ctx, without blocking, and returns its ID. The caller must flush
// the link; see [link.Link.FlushFrom]. handler is called once, possibly before Start returns. On error nothing
// was sent, and unless the error is ErrLostUnsent, handler is not called. f is scratch memory, and is empty afterwards.
func (p *Peer) Start(ctx context.Context, x *Pending, r *wire.Request, f *wire.Frame, handler ResponseHandler) (uint64, error) {
	x.reply = reply{handler: handler, repeatable: r.Repeatable}
	var options link.SendOptions
	if err := p.register(ctx, &x.reply, r, &options); err != nil {
		return 0, err
	}
	id := options.Call.ID
	err := p.encodeRequest(f, id, r)
	if limit := p.remoteHello.Limits.MessageBytes; limit > 0 && int64(f.Size()) > limit {
		err = errTooLarge
	}
	if err == nil {
		var scratch [4][]byte
		err = p.Link.Queue(f.Parts(scratch[:0]), &options)
	}
	f.Reset()
	if err != nil {
		if _, ok := p.take(id); !ok {
			return id, ErrLostUnsent
		}
	}
	return id, err
}
