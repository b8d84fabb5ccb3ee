package engine

import (
	"context"
	"strconv"
	"sync/atomic"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/hook"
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
	return eng.Caller(Origin{Own: true, Identity: anonymous}, nil)
}

// Caller returns a caller that acts for origin and receives results in the given codec.
func (eng *Engine) Caller(origin Origin, results codec.Codec) *InProcess {
	return &InProcess{engine: eng, origin: origin, codec: results}
}

// NestedCaller returns the caller for the function that received ctx, or nil outside a call.
func NestedCaller(ctx context.Context) *InProcess {
	s := ScopeOf(ctx)
	if s == nil {
		return nil
	}
	return &InProcess{engine: s.engine, parent: s, trace: tracing.FromContext(ctx)}
}

func (n *InProcess) Codec() codec.Codec {
	if n.codec != nil {
		return n.codec
	}
	if n.engine.Self.Configured() && n.engine.Self.Options.Codec != nil {
		return n.engine.Self.Options.Codec
	}
	return codec.JSON{}
}

func (n *InProcess) Ready(ctx context.Context) error {
	if n.parent == nil {
		return n.engine.Self.WaitAccepting(ctx)
	}
	return n.engine.Self.WaitReady(ctx)
}

// localRequests numbers the requests of this process, for logs.
var localRequests atomic.Uint64

// Do executes a request in a goroutine of its own. So do can return when ctx ends, and a
// function that ignores ctx is still counted.
func (n *InProcess) Do(ctx context.Context, r *wire.Request, to rpc.Receiver) (*wire.Response, error) {
	if err := ctx.Err(); err != nil {
		return nil, rpcerr.ContextError(err, rpcerr.ExecutedNo)
	}
	from := n.origin
	if n.parent != nil {
		n.parent.Relieve()
		from.Nest(n.parent, r)
	}
	if n.trace != nil && tracing.FromContext(ctx) == nil {
		ctx = tracing.NewContext(ctx, n.trace)
	}
	tracing.FromContext(ctx).Inject(r)
	if !n.engine.Self.Configured() {
		return nil, rpcerr.ErrNotServing
	}
	r.U = "local-" + strconv.FormatUint(localRequests.Add(1), 36)
	exec, place, refusal := n.begin(from, r)
	if refusal != nil {
		n.engine.Self.ReportRejection(ctx, hook.Event{Request: r.U}, "", refusal)
		return nil, refusal.At("", "", n.engine.Self.Name())
	}
	answers := make(chan localAnswer, 1)
	ctx, cancel := context.WithCancelCause(ctx)
	var early chan func() error
	if to != nil {
		early = make(chan func() error)
		defer cancel(nil) // the code that takes the items may panic
	}
	n.engine.Gate.Go(&localRequest{ctx, cancel, place, exec, answers, to, early})
	for waiting := true; waiting; {
		select {
		case a := <-answers:
			return a.response, a.err()
		case take := <-early:
			if err := take(); err != nil {
				cancel(err)
				exec.Abandon()
				return nil, err
			}
		case <-ctx.Done():
			waiting = false
		}
	}
	select {
	case a := <-answers: // the request ended first, and has ended ctx itself
		return a.response, a.err()
	default:
		exec.Abandon()
		return nil, exec.Interrupt(ctx)
	}
}

// begin plans a request and gives it its place. An error says why nothing of it may run.
func (n *InProcess) begin(from Origin, r *wire.Request) (*Execution, admission.Ticket, *rpcerr.Error) {
	if err := n.engine.Self.CheckCluster(r); err != nil {
		return nil, admission.Ticket{}, err
	}
	if err := r.Validate(); err != nil {
		return nil, admission.Ticket{}, rpcerr.From(err).WithExecuted(rpcerr.ExecutedNo)
	}
	r.Accept = wire.AcceptName(n.Codec())
	exec, err := n.engine.Prepare(from, r, n.Codec(), new(Memory))
	if err != nil {
		return nil, admission.Ticket{}, rpcerr.From(err)
	}
	within, of := admission.External, from.Quota
	if n.parent != nil { // what a running call needs is not refused because its client has much
		within, of = admission.Nested, nil
	}
	place, refusal := n.engine.Gate.Admit(within, of, 0)
	return exec, place, refusal
}

// localRequest is a request of this process that runs.
type localRequest struct {
	ctx     context.Context
	cancel  context.CancelCauseFunc
	place   admission.Ticket
	exec    *Execution
	answers chan<- localAnswer // has room for one

	to    rpc.Receiver        // takes items and events; nil if the caller wants none
	early chan<- func() error // passes on functions that call to, for the goroutine that waits for the answer
}

// work implements [task].
func (r *localRequest) Work() {
	base := r.exec.Self.Context()
	defer r.place.Finish()
	defer r.cancel(nil)
	defer context.AfterFunc(base, func() { r.cancel(context.Cause(base)) })()
	r.exec.Run(r.ctx, r)
}

// Respond implements [replyTo].
func (r *localRequest) Respond(response *wire.Response, failure *rpcerr.Error, idle bool) {
	if idle {
		r.place.ReleaseSlot()
	}
	r.answers <- localAnswer{response, failure}
}

// Item implements [replyTo].
func (r *localRequest) Item(ctx context.Context, _ string, _ int64, v codec.Value) error {
	return r.give(ctx, func() error { return r.to.Item(ctx, v) })
}

// Event implements [replyTo].
func (r *localRequest) Event(e *wire.Event) {
	_ = r.give(r.ctx, func() error { // a caller that gave up wants no events
		r.to.Event(e)
		return nil
	})
}

// give has the goroutine that waits for the answer call take.
func (r *localRequest) give(ctx context.Context, take func() error) error {
	select {
	case r.early <- take:
		return nil
	case <-ctx.Done():
	case <-r.ctx.Done():
	}
	return rpcerr.FromContext(r.ctx, rpcerr.ExecutedYes)
}

// localAnswer says how a request of this process ended.
type localAnswer struct {
	response *wire.Response
	failure  *rpcerr.Error
}

func (a localAnswer) err() error {
	if a.failure == nil {
		return nil
	}
	return a.failure
}
