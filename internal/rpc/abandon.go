package rpc

import "github.com/mpreg/mpreg/internal/rpcerr"

// AbandonRepeatable fails with e the pending calls that can be sent again; see [wire.Request.Repeatable]. The others
// keep waiting, because a response is their only chance to succeed.
func (p *Peer) AbandonRepeatable(e *rpcerr.Error) {
	for _, id := range p.slots.ids((*reply).mayRepeat) {
		p.failCall(id, e.Normalized()) // a copy, which the call may modify
	}
}

// mayRepeat reports whether the call is repeatable, and no stream item has passed in either direction.
func (r *reply) mayRepeat() bool {
	return r.repeatable && (r.window == nil || !r.window.started.Load()) && (r.input == nil || !r.input.pulled.Load())
}
