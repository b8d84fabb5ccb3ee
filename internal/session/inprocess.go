package session

import (
	"context"
	"strconv"
	"sync/atomic"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/clientconn"
	"github.com/mpreg/mpreg/internal/coordinator"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/invoke"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/tracing"
	"github.com/mpreg/mpreg/internal/wire"
)

// InProcess is the [caller] of clients in this process: the node itself executes their requests.
type InProcess struct {
	Node    *Node
	parent  *invoke.Scope  // of the call whose function makes the requests; nil if none does
	From    *invoke.Origin // of requests that came by HTTP; else nil
	Results codec.Codec    // for results of these
	trace   *tracing.Trace // of the requests whose context has none; may be nil
}

func (n *InProcess) Codec() codec.Codec {
	if n.Results != nil {
		return n.Results
	}
	if n.Node.Configured() && n.Node.Options.Codec != nil {
		return n.Node.Options.Codec
	}
	return codec.JSON{}
}

func (n *InProcess) Close() error { return nil }

func (n *InProcess) Ready(ctx context.Context) error {
	if n.parent == nil {
		return n.Node.AwaitOpen(ctx)
	}
	return n.Node.AwaitReady(ctx)
}

// Exchange implements caller.
func (n *InProcess) Exchange(ctx context.Context, x *clientconn.RoundTrip) (*wire.Response, error) {
	return n.Do(ctx, x.Request, x.To)
}

// localRequests numbers the requests of this process, for logs.
var localRequests atomic.Uint64

// Do executes a request in a goroutine of its own. So do can return when ctx ends, and a
// function that ignores ctx is still counted.
func (n *InProcess) Do(ctx context.Context, r *wire.Request, to rpc.Receiver) (*wire.Response, error) {
	if err := ctx.Err(); err != nil {
		return nil, rpcerr.ContextError(err, rpcerr.ExecutedNo)
	}
	from := invoke.Origin{Own: true, Identity: invoke.Anonymous}
	if n.From != nil {
		from = *n.From
	}
	if n.parent != nil {
		n.parent.Relieve()
		from.Within = true
		from.Own, from.Identity, from.Quota = n.parent.Origin.Own, n.parent.Origin.Identity, n.parent.Origin.Quota
		invoke.ShareHeaders(n.parent.Headers, r)
	}
	if n.trace != nil && tracing.FromContext(ctx) == nil {
		ctx = &tracing.Context{Context: ctx, Trace: *n.trace}
	}
	tracing.FromContext(ctx).Inject(r)
	if !n.Node.Configured() {
		return nil, rpcerr.ErrNotServing
	}
	r.U = "local-" + strconv.FormatUint(localRequests.Add(1), 36)
	exec, place, refusal := n.begin(from, r)
	if refusal != nil {
		n.Node.Refused(ctx, hook.Event{Request: r.U}, "", refusal)
		return nil, refusal.At("", "", n.Node.Name())
	}
	answers := make(chan localAnswer, 1)
	ctx, cancel := context.WithCancelCause(ctx)
	var early chan func() error
	if to != nil {
		early = make(chan func() error)
		defer cancel(nil) // the code that takes the items may panic
	}
	n.Node.Gate.Pool.Do(&localRequest{ctx, cancel, place, exec, answers, to, early})
	for waiting := true; waiting; {
		select {
		case a := <-answers:
			return a.response, a.err()
		case take := <-early:
			if err := take(); err != nil {
				cancel(err)
				exec.Abandoned()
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
		exec.Abandoned()
		return nil, exec.Interrupted(ctx)
	}
}

// begin plans a request and gives it its place. An error says why nothing of it may run.
func (n *InProcess) begin(from invoke.Origin, r *wire.Request) (*coordinator.Execution, admission.Ticket, *rpcerr.Error) {
	if err := n.Node.CheckCluster(r); err != nil {
		return nil, admission.Ticket{}, err
	}
	if err := r.Check(); err != nil {
		return nil, admission.Ticket{}, rpcerr.From(err).WithExecuted(rpcerr.ExecutedNo)
	}
	r.Accept = clientconn.Accept(n.Codec())
	exec, err := coordinator.New(&n.Node.Router, from, r, n.Codec(), new(coordinator.SingleRun))
	if err != nil {
		return nil, admission.Ticket{}, rpcerr.From(err)
	}
	within, of := admission.External, from.Quota
	if n.parent != nil { // what a running call needs is not refused because its client has much
		within, of = admission.Nested, nil
	}
	place, refusal := n.Node.Gate.Admit(within, of, 0)
	return exec, place, refusal
}

// localRequest is a request of this process that runs.
type localRequest struct {
	ctx     context.Context
	cancel  context.CancelCauseFunc
	place   admission.Ticket
	exec    *coordinator.Execution
	answers chan<- localAnswer // has room for one

	to    rpc.Receiver        // takes items and events; nil if the caller wants none
	early chan<- func() error // passes on functions that call to, for the goroutine that waits for the answer
}

// work implements [task].
func (r *localRequest) Work() {
	base := r.exec.Self.Base
	defer r.place.End()
	defer r.cancel(nil)
	defer context.AfterFunc(base, func() { r.cancel(context.Cause(base)) })()
	r.exec.Run(r.ctx, r)
}

// Answer implements [replyTo].
func (r *localRequest) Answer(e *coordinator.Execution, response *wire.Response, failure *rpcerr.Error) {
	if e.AtRest {
		r.place.Leave()
	}
	r.answers <- localAnswer{response, failure}
}

// Item implements [replyTo].
func (r *localRequest) Item(ctx context.Context, v codec.Value) error {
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
