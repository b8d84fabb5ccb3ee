package rpc

import (
	"errors"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Message implements [link.Handler].
func (p *Peer) Message(kind link.Kind, frame []byte) { p.handle(frame, kind == link.LargeFrame) }

// Large implements [link.LargeHandler]. To keep the read loop running, it leaves joining
// requests and responses to the goroutines that consume them.
func (p *Peer) Large(f *link.Large) {
	head, _, err := wire.DecodeFrameHeader(f.Head())
	switch {
	case err != nil || !p.Accepted():
		p.handle(f.Join(), true)
	case head.Kind == wire.KindResult:
		p.noteActivity()
		if r, ok := p.take(head.ID); ok {
			r.large = f
			r.complete()
		} else {
			p.reportIfLate(head)
		}
	case head.Kind == wire.KindCall, head.Kind == wire.KindRequest:
		p.noteActivity()
		p.owner.RequestLarge(head, f)
	default:
		p.handle(f.Join(), true)
	}
}

// Partial implements [link.LargeHandler].
func (p *Peer) Partial(frame []byte, remaining int) {
	head, _, err := wire.DecodeFrameHeader(frame)
	if err != nil || head.Kind != wire.KindResult {
		return
	}
	p.slots.visit(head.ID, func(r *reply) {
		if r.remaining != nil {
			r.remaining.Store(int64(remaining))
		}
	})
}

// noteActivity notifies the owner if a frame arrives on a link marked silent.
func (p *Peer) noteActivity() {
	if p.silent.Load() && p.silent.CompareAndSwap(true, false) {
		p.owner.ActivityResumed()
	}
}

// handle processes a frame, which may be retained only if owned.
func (p *Peer) handle(frame []byte, owned bool) {
	p.noteActivity()
	head, body, err := wire.DecodeFrameHeader(frame)
	if err != nil {
		p.rejectMalformed(err)
		return
	}
	switch {
	case head.Kind == wire.KindHello:
		p.onHello(body)
	case head.Kind == wire.KindError && head.ID == 0:
		p.onLinkError(head, body)
	case !p.Accepted():
		p.beforeHello(head)
	default:
		p.dispatch(head, body, frame, owned)
	}
}

// beforeHello handles a frame that arrives before the handshake completes.
func (p *Peer) beforeHello(head wire.FrameHeader) {
	switch head.Kind {
	case wire.KindResult, wire.KindError, wire.KindCancel, wire.KindItem, wire.KindEvent,
		wire.KindCredit, wire.KindRenew, wire.KindRelease, wire.KindPull, wire.KindInput, wire.KindEnd:
		// These frames refer to calls, and there are none yet. Ignore them: two ends that
		// respond to responses would loop forever.
	default:
		p.SendError(head.ID, rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedNo, "first frame on a connection must be HELLO, not %v", head.Kind))
	}
}

// dispatch handles a frame that arrives after the handshake.
func (p *Peer) dispatch(head wire.FrameHeader, body, frame []byte, owned bool) {
	switch head.Kind {
	case wire.KindResult, wire.KindError:
		p.onResponse(head, frame, owned)
	case wire.KindCall, wire.KindRequest, wire.KindFetch:
		p.owner.Request(head, frame, owned)
	case wire.KindCancel:
		p.owner.Cancel(head.ID)
	case wire.KindItem:
		p.onItem(head, body, owned)
	case wire.KindEvent:
		p.onEvent(head, body)
	case wire.KindPull:
		p.onPull(head, body)
	case wire.KindInput, wire.KindEnd:
		p.onInput(head, body, owned)
	case wire.KindCredit, wire.KindRenew, wire.KindRelease:
		p.onNotification(head, body)
	case wire.KindGossip:
		if g, err := wire.DecodeGossip(body); err != nil {
			p.rejectMalformed(err)
		} else {
			p.owner.Gossip(g, len(frame))
		}
	case wire.KindGoaway:
		if g, err := wire.DecodeGoaway(body); err != nil {
			p.rejectMalformed(err)
		} else {
			p.owner.Goaway(g)
		}
	case wire.KindOthers:
		if urls, err := wire.DecodeOthers(body); err != nil {
			p.rejectMalformed(err)
		} else {
			p.owner.Others(urls)
		}
	case wire.KindFailed:
		if call, err := wire.DecodeFailed(body); err == nil { // a report is not worth an error for the whole link
			p.owner.Failed(call)
		}
	case wire.KindMove:
		if m, err := wire.DecodeMove(body); err != nil {
			p.rejectMalformed(err)
		} else {
			p.owner.Move(m)
		}
	default:
		if head.Flags&wire.FlagIgnorable == 0 {
			p.SendError(head.ID, rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedNo, "unknown frame kind: %v", head.Kind))
		}
	}
}

// onNotification handles one-way frames about the peer's requests and leases.
func (p *Peer) onNotification(head wire.FrameHeader, body []byte) {
	switch head.Kind {
	case wire.KindCredit:
		if items, size, err := wire.DecodeCredit(body); err != nil {
			p.rejectMalformed(err)
		} else {
			p.owner.Credit(head.ID, items, size)
		}
	case wire.KindRenew:
		if token, d, err := wire.DecodeRenew(body); err != nil {
			p.rejectMalformed(err)
		} else {
			p.owner.Renew(token, d)
		}
	case wire.KindRelease:
		if token, err := wire.DecodeRelease(body); err != nil {
			p.rejectMalformed(err)
		} else {
			p.owner.Release(token)
		}
	}
}

// Oversized implements [link.Handler]. If the discarded frame belongs to a call, that call fails.
func (p *Peer) Oversized(_ link.Kind, frame []byte, size int64) {
	head, _, err := wire.DecodeFrameHeader(frame)
	if err != nil {
		p.rejectMalformed(err)
		return
	}
	switch head.Kind {
	case wire.KindResult, wire.KindError:
		e := rpcerr.New(rpcerr.ResourceExhausted, rpcerr.ExecutedYes, "response of %d bytes exceeds the receiver's limit; raise WithMaxMessageBytes or Config.MaxMessageBytes", size)
		p.endCall(head.ID, e.WithDetail(rpcerr.DetailLimit, "message_bytes").AboutResult())
	case wire.KindHello:
		p.Reject(rpcerr.New(rpcerr.ResourceExhausted, rpcerr.ExecutedNo, "HELLO of %d bytes exceeds the receiver's limit; raise Config.MaxMessageBytes", size))
	case wire.KindItem:
		e := rpcerr.New(rpcerr.ResourceExhausted, rpcerr.ExecutedYes, "stream item of %d bytes exceeds the receiver's limit; raise WithMaxMessageBytes or Config.MaxMessageBytes", size)
		p.failCall(head.ID, e.WithDetail(rpcerr.DetailLimit, "message_bytes").AboutResult())
	default:
		if p.oversized.CompareAndSwap(false, true) {
			p.warn("oversized frame discarded (logged once per connection)", "kind", head.Kind.String(), "bytes", size)
		}
		p.owner.Oversized(head, size)
	}
}

// Malformed implements [link.Handler]. If the frame belongs to a call, that call fails, so
// that neither end waits forever for a response.
func (p *Peer) Malformed(frame []byte, err error) {
	head, _, headErr := wire.DecodeFrameHeader(frame)
	if headErr != nil {
		p.rejectMalformed(err)
		return
	}
	switch head.Kind {
	case wire.KindCall, wire.KindRequest, wire.KindFetch:
		p.warnOnce(err)
		p.SendError(head.ID, frameError(err))
	case wire.KindResult, wire.KindError:
		p.warnOnce(err)
		p.endCall(head.ID, rpcerr.New(rpcerr.Internal, rpcerr.ExecutedMaybe, "cannot read response from %s: %w", p.Link.RemoteAddr(), err))
	case wire.KindInput, wire.KindEnd:
		p.warnOnce(err)
		p.FailInput(head.ID, frameError(err))
	case wire.KindItem, wire.KindEvent, wire.KindPull:
		p.warnOnce(err)
		p.failCall(head.ID, rpcerr.New(rpcerr.Internal, rpcerr.ExecutedMaybe, "cannot read stream from %s: %w", p.Link.RemoteAddr(), err))
	case wire.KindHello:
		p.Reject(frameError(err))
	default:
		p.rejectMalformed(err)
	}
}

// rejectMalformed rejects an undecodable frame that belongs to no call. The link stays open.
func (p *Peer) rejectMalformed(err error) {
	p.warnOnce(err)
	p.SendError(0, frameError(err))
}

// warnOnce logs the first malformed frame of a link.
func (p *Peer) warnOnce(err error) {
	if p.malformed.CompareAndSwap(false, true) {
		p.warn("malformed frame (logged once per connection)", "err", err)
	}
}

// SendError responds to request id with an error, or reports a link-level error if id is
// 0. It does not block, so the read loop may call it.
func (p *Peer) SendError(id uint64, e *rpcerr.Error) {
	e = e.At("", "", p.node)
	if e.Executed != rpcerr.ExecutedYes {
		e.Executed = rpcerr.ExecutedNo
	}
	p.TrySend(func(f *wire.Frame) {
		_ = f.Response(id, &wire.Response{Error: e}, 0) // only values can fail to encode
	})
}

// onLinkError handles a link-level error. It never responds, or two ends could exchange
// errors forever.
func (p *Peer) onLinkError(head wire.FrameHeader, body []byte) {
	response, err := wire.DecodeFrameResponse(head, body, p.codecs)
	if err != nil || response.Error == nil {
		return
	}
	e := response.Error
	if p.rejection.CompareAndSwap(nil, e) && p.Accepted() { // during the handshake, AwaitHandshake returns it
		p.warn("peer reported an error", "code", int64(e.Code), "err", e.Message)
	}
}

// frameError returns a frame's encoding or decoding error with a code.
func frameError(err error) *rpcerr.Error {
	if e, ok := errors.AsType[*rpcerr.Error](err); ok {
		return e
	}
	return rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedMaybe, "%v", err)
}
