package clientconn

import (
	"context"

	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// When a link goes silent, its pending idempotent requests are hedged: each is sent again on the next link, and the first
// result counts. They are not moved, because the node may only be paused. A request would then lose its progress, or
// fail if that node is the only provider of its function.
//
// No error ends the other attempt, not even a function's own. The function may have failed because it needs the paused
// node, or because the other attempt holds a lock.

// maxHedgeBytes limits the size of a hedged request. A node of release 7187a29 or earlier is silent during a slow upload,
// which a second transfer would make twice as slow.
const maxHedgeBytes = 64 << 10

// attempt makes one attempt to execute a request on cl, and hedges it if cl goes silent.
func (c *Conn) attempt(ctx context.Context, cl *clientLink, rt *RoundTrip) (*wire.Response, error) {
	// Two attempts cannot share a stream, and another node cannot respond for this one.
	if !rt.Idempotent || rt.Receiver != nil || rt.Request.Input() != nil || isNodeSpecific(rt.Request) {
		return c.sendOn(ctx, cl, rt)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	h := &hedge{request: *rt.Request, done: make(chan struct{})}
	stop := context.AfterFunc(cl.silence, func() {
		defer close(h.done)
		h.run(ctx, cl)
		if succeeded(h.response) {
			cancel()
		}
	})
	response, err := c.sendOn(ctx, cl, rt)
	if stop() {
		return response, err
	}
	if succeeded(response) {
		cancel()
	}
	<-h.done
	switch {
	case succeeded(response):
		return response, nil
	case succeeded(h.response):
		return h.response, nil
	}
	failure := failureOf(response, err)
	if h.mayHaveRun && failure.Executed == rpcerr.ExecutedNo {
		failure = failure.WithExecuted(rpcerr.ExecutedMaybe)
	}
	return nil, failure
}

// A hedge is the second attempt of a request whose link has gone silent.
type hedge struct {
	request wire.Request // a copy, because sending sets the timeout
	done    chan struct{}

	// These are set when done is closed.
	response   *wire.Response // nil if there is none
	mayHaveRun bool
}

// run sends the request on the link that follows silent, unless it is too large.
func (h *hedge) run(ctx context.Context, silent *clientLink) {
	size := 0
	for i := range h.request.Commands {
		size += h.request.Commands[i].Size()
	}
	if size > maxHedgeBytes {
		return
	}
	c := silent.conn
	next, err := c.getLink(ctx, true)
	if err != nil || silent.hasRecovered() {
		return
	}
	h.response, err = c.sendOn(ctx, next, &RoundTrip{Request: &h.request, Buffer: rpc.NewExchange()})
	h.mayHaveRun = succeeded(h.response) || !notStarted(&h.request, failureOf(h.response, err))
}

// succeeded reports whether a response, which may be nil, has a result.
func succeeded(response *wire.Response) bool { return response != nil && response.Error == nil }
