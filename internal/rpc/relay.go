package rpc

import (
	"errors"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/wire"
)

// Relay receives the response to a forwarded request, so that no goroutine has to wait for it.
type Relay interface {
	// HandleResponse receives one of frame, large and err. It runs on the read loop or on
	// the goroutine that detected the loss of the link, so it must not block. frame is
	// valid until it returns.
	HandleResponse(frame []byte, large *link.Large, err error)
}

// RelayState holds the buffers of a forwarded request. It may be reused once Forward has
// returned and the response was handled or abandoned.
type RelayState struct {
	reply reply
	frame wire.Frame
}

// Reset drops the references to the request and the response.
func (x *RelayState) Reset() {
	x.reply = reply{}
	x.frame.Reset()
}

// ExpectResponse registers a Relay for a response, and returns the ID to pass to Forward.
func (p *Peer) ExpectResponse(x *RelayState, relay Relay) (id uint64, err error) {
	x.reply = reply{relay: relay}
	return p.slots.put(&x.reply)
}

// Forward sends a request without blocking. Only the read loop of from may call it, and
// flushes the frame before its next read. On error nothing was sent.
func (p *Peer) Forward(x *RelayState, id uint64, r *wire.Request, from *link.Link) error {
	if err := x.frame.Request(id, r); err != nil {
		return err
	}
	if limit := p.remoteHello.Limits.MessageBytes; limit > 0 && int64(x.frame.Size()) > limit {
		return errTooLarge
	}
	var scratch [4][]byte
	return p.Link.Forward(from, x.frame.Parts(scratch[:0]), nil)
}

// errTooLarge means that a request cannot be forwarded. The client gets the error of
// [Peer.Do] instead.
var errTooLarge = errors.New("message exceeds the peer's size limit")

// Abandon unregisters a forwarded request and, if notify is set, sends a CANCEL. It
// returns false if the response was already claimed.
func (p *Peer) Abandon(id uint64, notify bool) bool {
	_, ok := p.take(id)
	if ok && notify {
		p.cancel(id)
	}
	return ok
}

// ForwardResponse responds to request id with another node's response frame, without
// blocking. Only the read loop of from may call it. queued is as in Write.
func (p *Peer) ForwardResponse(x *RelayState, id uint64, response []byte, from *link.Link, queued func()) error {
	if err := x.frame.RelayResponse(id, response); err != nil {
		return err
	}
	var scratch [4][]byte
	return p.Link.Forward(from, x.frame.Parts(scratch[:0]), queued)
}

// DecodeResponse decodes the response to r that a Relay received.
func (p *Peer) DecodeResponse(frame []byte, r *wire.Request) (*wire.Response, error) {
	return p.decode(new(wire.ResponseBuffer), frame, r)
}
