package engine

import (
	"context"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// MayStartInline reports whether a request should start on the read goroutine of its link, because a handoff
// would cost more than the work. Its tasks still move elsewhere before a step that may block.
func (eng *Engine) MayStartInline(r *wire.Request) bool {
	switch {
	case r.Events, r.Fetch != nil:
		return false
	case eng.forwardsInline():
		return true
	}
	// The hooks may be slow, but the latency of a local function includes that of its authorizers.
	o, _ := eng.offers.Match(r.Commands[0].Function, r.Commands[0].Locs)
	return len(r.Commands) == 1 && o != nil && o.Fn.Inlinable(true)
}

// SetAlone notes that the request's link has no other request that an inline function could delay. Call it
// before Start.
func (e *Execution) SetAlone() { e.alone = e.graph == nil }

// forwardsInline reports whether the hooks that see a forwarded command are fast enough for a read goroutine.
// A tracer may do I/O, and is never assumed to be.
func (eng *Engine) forwardsInline() bool {
	options := &eng.node.Options
	return options.Tracer == nil && !eng.authorizerLatency.Slow() && !eng.observerLatency.Slow()
}

// Start executes the request. It may return before the request has finished, and the caller must not use e
// afterwards until the responder's Done, except for Abandon and Interrupt. The response is sent as soon as the
// outcome is known, so a failure may be sent while other commands still run.
//
// reader is the link whose read goroutine calls Start, or nil if Start may block. When ctx is done, the
// caller must call [Execution.Abandon].
func (e *Execution) Start(ctx context.Context, responder Responder, reader *link.Link) {
	if !e.bare {
		reader.Watch()
	}
	e.begin(ctx, responder)
	if e.graph != nil {
		e.startGraph(reader).Work()
		return
	}
	t := &e.single
	t.ctx, t.carrier.reader = e.ctx, reader
	if reservation, ok := e.tryReserveResult(t.command.Function); !ok {
		t.step = stepAwaitQuota
	} else if reservation != nil {
		e.replaceReservation(reservation)
	}
	t.Work()
}

// begin tells the tracer and the observers about the request.
func (e *Execution) begin(ctx context.Context, responder Responder) {
	returned := false
	defer func() {
		if !returned { // one of them called runtime.Goexit
			e.end(e.goexitError(0), nil)
		}
	}()
	e.responder, e.requestCtx, e.ctx = responder, ctx, ctx
	e.ctx, e.endTrace = e.traceRequest(ctx)
	e.requestStarted(e.ctx)
	returned = true
}

// taskEnded handles a task that is done. It returns another task for the calling goroutine, or nil.
func (e *Execution) taskEnded(t *task) *task {
	if e.graph != nil {
		return e.graph.scheduler.taskEnded(t)
	}
	e.applyFallback(e.ctx, &t.outcome)
	e.end(t.err, t.carrier.reader)
	return nil
}

// end finishes a request whose commands have all ended. failure is nil if it succeeded.
func (e *Execution) end(failure *rpcerr.Error, reader *link.Link) {
	defer e.responder.Done()
	if e.graph != nil {
		e.releaseAll(reader)
	}
	if failure != nil || e.failed.Load() != nil {
		e.reportRequest(failure)
	}
	e.idle = e.racing.Load() == 0
	unread := e.chargeResponse()
	e.respond(failure, reader)
	e.releaseResponse(unread)
	if !e.idle {
		reader.HandOffRead()
	}
	e.racers.Wait() // canceled attempts may outlive the response
	e.replaceReservation(nil)
	e.finish()
	e.requestEnded(e.ctx, failure)
	endStep(e.endTrace, failure)
}

// respond sends the response or the failure, unless that has happened.
func (e *Execution) respond(failure *rpcerr.Error, reader *link.Link) {
	if e.responded {
		return
	}
	e.responded = true
	switch {
	case failure == nil:
		e.responder.Respond(e.response(), nil, e.idle, reader)
	case !e.request.Chain:
		e.responder.Respond(nil, failure, e.idle, reader)
	case e.graph.succeeded == 0:
		e.responder.Respond(nil, failure.WithDetail(rpcerr.DetailChainStopped, true), e.idle, reader)
	default:
		e.responder.Respond(e.chainResponse(e.graph.succeeded, failure), nil, e.idle, reader)
	}
}

// Abandon records that the request's context is done. It cancels the commands on other nodes. A function on
// this node that ignores the cancellation is logged.
func (e *Execution) Abandon() {
	if latest := e.latestStarted(); latest >= 0 {
		e.watchCanceled(latest)
	}
	e.cancelFlights()
}
