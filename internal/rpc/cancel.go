package rpc

import (
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// cancel withdraws request id if it is still queued, and reports whether it was. Otherwise, if notify is set, it tells the
// peer that the response is no longer needed. It does not block.
func (p *Peer) cancel(id uint64, notify bool) (withdrawn bool) {
	if p.Link.Withdraw(link.Call{ID: id}) {
		return true
	}
	if notify {
		f := p.NewFrame()
		defer p.Recycle(f)
		f.Cancel(id)
		var scratch [1][]byte
		_ = p.Link.TrySend(link.Binary, f.Parts(scratch[:0])[0])
	}
	return false
}

// Cancel fails a pending call with e, as not executed if its request was still queued. Otherwise, if notify is set, it
// sends a CANCEL. It does nothing if the response has arrived, and does not block.
func (p *Peer) Cancel(id uint64, e *rpcerr.Error, notify bool) {
	r, ok := p.take(id)
	if !ok {
		return
	}
	if p.cancel(id, notify) {
		e = e.WithExecuted(rpcerr.ExecutedNo)
	}
	r.fail(e)
}

// failCall fails a call and sends a CANCEL.
func (p *Peer) failCall(id uint64, e *rpcerr.Error) { p.Cancel(id, e, true) }

// endCall fails a call whose response cannot be read.
func (p *Peer) endCall(id uint64, e *rpcerr.Error) { p.Cancel(id, e, false) }

// AbandonRepeatable fails with e the pending calls that can be sent again; see [wire.Request.Repeatable]. The others
// keep waiting, because a response is their only chance to succeed.
func (p *Peer) AbandonRepeatable(e *rpcerr.Error) {
	var ids []uint64
	p.slots.each(func(id uint64, r *reply) {
		if r.mayRepeat() {
			ids = append(ids, id)
		}
	})
	for _, id := range ids {
		p.failCall(id, e.Normalized()) // a copy, which the call may modify
	}
}

// mayRepeat reports whether the call is repeatable, and no stream item has passed in either direction.
func (r *reply) mayRepeat() bool {
	return r.repeatable && (r.inbox == nil || !r.inbox.started.Load()) && !r.input.Pulled()
}
