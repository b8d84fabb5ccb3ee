package engine

import (
	"context"
	"strconv"
	"sync/atomic"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/tracing"
	"github.com/mpreg/mpreg/internal/wire"
)

// InProcess submits requests to the engine without a link: those of the application, of running
// functions and of HTTP callers.
type InProcess struct {
	engine *Engine
	origin Origin
	codec  codec.Codec    // for results; nil means the node's
	parent *Scope         // of the function that makes the requests; may be nil
	trace  *tracing.Trace // for requests whose context has none; may be nil
}

// OwnCaller returns a caller that acts for the node itself.
func (eng *Engine) OwnCaller() *InProcess {
	return eng.Caller(Origin{self: true, Identity: anonymous}, nil)
}

// Caller returns a caller that acts for origin and receives results in the given codec.
func (eng *Engine) Caller(origin Origin, results codec.Codec) *InProcess {
	return &InProcess{engine: eng, origin: origin, codec: results}
}

// NestedCaller returns the caller for the function that received ctx, or nil outside a call.
func NestedCaller(ctx context.Context) *InProcess {
	s := scopeOf(ctx)
	if s == nil {
		return nil
	}
	return &InProcess{engine: s.engine, parent: s, trace: tracing.FromContext(ctx)}
}

// Codec returns the codec in which the caller receives results.
func (p *InProcess) Codec() codec.Codec {
	if p.codec != nil {
		return p.codec
	}
	if p.HasCodec() {
		return p.engine.node.Options.Codec
	}
	return codec.JSON{}
}

// HasCodec reports whether the node is configured with a codec.
func (p *InProcess) HasCodec() bool {
	return p.engine.node.Configured() && p.engine.node.Options.Codec != nil
}

// WithCodec returns a copy of p that receives results in c, or p itself if c is nil.
func (p *InProcess) WithCodec(c codec.Codec) *InProcess {
	if c == nil {
		return p
	}
	view := *p
	view.codec = c
	return &view
}

// Ready waits until the node can serve the caller's requests, or ctx is done.
func (p *InProcess) Ready(ctx context.Context) error {
	if p.parent == nil {
		return p.engine.node.WaitAccepting(ctx)
	}
	return p.engine.node.WaitReady(ctx)
}

// localRequests numbers the requests of this process, for logs.
var localRequests atomic.Uint64

// Do executes a request and passes its items and events to the receiver, if any, on the calling
// goroutine. The request runs on another goroutine, so Do can return when ctx is done while a function
// that ignores ctx still counts as in flight.
func (p *InProcess) Do(ctx context.Context, r *wire.Request, receiver rpc.Receiver) (*wire.Response, error) {
	return p.do(ctx, r, receiver, nil)
}

// Serve is like Do for a transport, and passes the outcome to write. As on a link, the response counts
// against the memory limit and delays a drain until it is written.
func (p *InProcess) Serve(ctx context.Context, r *wire.Request, receiver rpc.Receiver, write func(*wire.Response, error)) {
	written := make(chan struct{})
	defer close(written)
	write(p.do(ctx, r, receiver, written))
}

// do implements Do. If written is not nil, the request does not finish until it is closed.
func (p *InProcess) do(ctx context.Context, r *wire.Request, receiver rpc.Receiver, written <-chan struct{}) (*wire.Response, error) {
	if ctx.Err() != nil {
		return nil, rpcerr.FromContext(ctx, rpcerr.ExecutedNo)
	}
	origin := p.origin
	if p.parent != nil {
		p.parent.handOffRead()
		origin.Nest(p.parent, r)
	}
	if p.trace != nil && tracing.FromContext(ctx) == nil {
		ctx = tracing.NewContext(ctx, p.trace)
	}
	tracing.FromContext(ctx).Inject(r)
	if !p.engine.node.Configured() {
		return nil, rpcerr.ErrNotServing
	}
	r.U = "local-" + strconv.FormatUint(localRequests.Add(1), 36)
	exec, ticket, rejection := p.admit(origin, r)
	if rejection != nil {
		p.engine.node.ReportRejection(ctx, hook.Event{Request: r.U, Peer: origin.Peer}, "", rejection)
		return nil, rejection.At("", "", p.engine.node.Name())
	}
	exec.blocks = exec.blocks || written != nil
	responses := make(chan localResponse, 1)
	ctx, cancel := context.WithCancelCause(ctx)
	var callbacks chan func() error
	if receiver != nil {
		callbacks = make(chan func() error)
		defer cancel(nil) // the receiver may panic
	}
	p.engine.admission.Go(&localRequest{ctx, cancel, ticket, exec, responses, written, receiver, callbacks, nil})
	for waiting := true; waiting; {
		select {
		case result := <-responses:
			return result.response, result.err()
		case callback := <-callbacks:
			if err := callback(); err != nil {
				cancel(err)
				exec.Abandon()
				return nil, err
			}
		case <-ctx.Done():
			waiting = false
		}
	}
	select {
	case result := <-responses: // the request finished and canceled ctx itself
		return result.response, result.err()
	default:
		exec.Abandon()
		return nil, exec.Interrupt(ctx)
	}
}

// admit plans a request and obtains its admission ticket. After an error nothing may run.
func (p *InProcess) admit(origin Origin, r *wire.Request) (*Execution, admission.Ticket, *rpcerr.Error) {
	if err := r.Validate(); err != nil {
		return nil, admission.Ticket{}, rpcerr.From(err).WithExecuted(rpcerr.ExecutedNo)
	}
	r.Accept = wire.AcceptName(p.Codec())
	exec, err := p.engine.Prepare(origin, r, p.Codec(), new(Memory))
	if err != nil {
		return nil, admission.Ticket{}, rpcerr.From(err)
	}
	class, quota := admission.External, origin.Quota
	if p.parent != nil { // a client's quota must not block its running calls
		class, quota = admission.Nested, nil
	}
	ticket, rejection := p.engine.admission.Admit(class, quota, r.Size)
	return exec, ticket, rejection
}

// A localRequest is a running in-process request.
type localRequest struct {
	ctx       context.Context
	cancel    context.CancelCauseFunc
	ticket    admission.Ticket
	exec      *Execution
	responses chan<- localResponse // capacity 1
	written   <-chan struct{}      // closed when the caller is done with the response; may be nil

	receiver  rpc.Receiver        // receives items and events; may be nil
	callbacks chan<- func() error // calls of the receiver, to be run by Do
	stop      func() bool
}

// Work starts the request on a goroutine of the admission controller.
func (r *localRequest) Work() {
	base := r.exec.node.Context()
	r.stop = context.AfterFunc(base, func() { r.cancel(context.Cause(base)) })
	r.exec.Start(r.ctx, r, nil)
}

// Done implements [Responder].
func (r *localRequest) Done() {
	r.stop()
	r.cancel(nil)
	r.ticket.Finish()
}

// Respond implements [Responder].
func (r *localRequest) Respond(response *wire.Response, failure *rpcerr.Error, idle bool, _ *link.Link) {
	if idle {
		r.ticket.ReleaseSlot()
	}
	r.responses <- localResponse{response, failure}
	if r.written != nil {
		<-r.written
	}
}

// Item implements [Responder].
func (r *localRequest) Item(ctx context.Context, _ string, _ int64, v codec.Value) error {
	return r.deliver(ctx, func() error { return r.receiver.Item(ctx, v) })
}

// Event implements [Responder].
func (r *localRequest) Event(e *wire.Event) {
	_ = r.deliver(r.ctx, func() error { // a caller that gave up wants no events
		r.receiver.Event(e)
		return nil
	})
}

// deliver passes a callback to the goroutine that waits in Do.
func (r *localRequest) deliver(ctx context.Context, callback func() error) error {
	select {
	case r.callbacks <- callback:
		return nil
	case <-ctx.Done():
	case <-r.ctx.Done():
	}
	return rpcerr.FromContext(r.ctx, rpcerr.ExecutedYes)
}

// A localResponse is the outcome of an in-process request.
type localResponse struct {
	response *wire.Response
	failure  *rpcerr.Error
}

func (r localResponse) err() error {
	if r.failure == nil {
		return nil
	}
	return r.failure
}
