package engine

import (
	"bytes"
	"context"
	"errors"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/tracing"
	"github.com/mpreg/mpreg/internal/wire"
)

// Relay is the first attempt to run a call whose function only other nodes have. The reader of the caller's
// link sends the call on, and the reader of the other node's link gives the answer back: no goroutine waits,
// and neither decodes a value. Whatever is not a plain answer goes the way of all calls, and this attempt
// counts as the first one there.
type Relay struct {
	pending rpc.RelayState
	quota   *admission.Quota
	engine  *Engine
	request wire.Request // as the other node gets it
	caller  wire.Caller
	hops    int // of the request that came
	choice  cluster.Choice
	to      *cluster.Member
	over    *cluster.Link // the link that leads there
	id      uint64        // of the request on that link
	start   int64         // by the node's clock
	unsent  bool          // the link was lost before the request was sent

	// What the other node has answered, if it is no plain answer.
	frame []byte
	large *link.Large
	err   error
}

// PrepareRelay chooses the node to which p relays a plain call. It reports false if the call needs a
// full execution. It never blocks.
func (eng *Engine) PrepareRelay(p *Relay, from *Origin, request *wire.Request) bool {
	cmd := &request.Commands[0]
	if !eng.passesUnseen() || request.Node != "" || request.OnBehalfOf != "" || request.WaitForRoute || request.Hedge ||
		request.Stream || request.Events || len(request.Splices) > 0 || cmd.Options != nil || eng.Self.CheckCluster(request) != nil {
		return false
	}
	if from.Node != "" && request.LeaseThreshold > 0 || eng.sizes.Of(cmd.Function) > 0 {
		return false // the result may be large: it must be accounted for, or held under a lease
	}
	q := route.Query{Function: cmd.Function, Locs: cmd.Locs, From: from.Node, Hops: int(from.Hops), MayHaveRun: request.MayHaveRun}
	if q.Hops == 0 {
		q.Arguments = route.Arguments{List: cmd.Args, Keywords: len(cmd.Kwargs) > 0}
	}
	f, miss := eng.cluster.Routes.Choose(&q, nil)
	if miss != route.Found {
		return false
	}
	to := cluster.MemberOf(f)
	if to == nil || f.Probe {
		f.Release(eng.Self.Clock())
		return false
	}
	p.engine, p.quota, p.hops, p.choice, p.to, p.over = eng, from.Quota, int(from.Hops), f, to, to.Link()
	if p.over == nil {
		return false
	}
	p.compose(request, from)
	return true
}

// Send relays the call from the read goroutine of the link reader. If it reports true, handler is called
// once, possibly before Send returns, unless Cancel succeeds. Otherwise nothing was sent.
func (p *Relay) Send(handler rpc.Relay, reader *link.Link) bool {
	p.to.AddInFlight(1)
	p.start = p.engine.Self.Clock()
	peer := p.over.Peer
	var err error
	if p.id, err = peer.ExpectResponse(&p.pending, handler); err == nil {
		p.unsent = peer.Forward(&p.pending, p.id, &p.request, reader) != nil
	}
	if err != nil || p.unsent && peer.Abandon(p.id, false) {
		p.to.AddInFlight(-1)
		return false
	}
	if p.hops == 0 {
		p.engine.Earn(p.quota)
	}
	p.over.MarkUsed()
	return true
}

// Receive takes what the handler was called with. It reports true for a small result of at most limit
// bytes, which Reply can return undecoded. Anything else is kept for [Execution.Resume].
func (p *Relay) Receive(ctx context.Context, frame []byte, large *link.Large, err error, limit int64) bool {
	p.to.AddInFlight(-1)
	if err != nil || large != nil || !wire.IsResult(frame) || int64(len(frame)) > min(limit, NotableResult) {
		p.frame, p.large, p.err = bytes.Clone(frame), large, err
		return false
	}
	p.ended(ctx, nil)
	return true
}

// Reply queues a received frame as the response to the caller's request id. It fails instead of blocking.
func (p *Relay) Reply(caller *rpc.Peer, id uint64, frame []byte, queued func()) error {
	return caller.ForwardResponse(&p.pending, id, frame, p.over.Peer.Link, queued)
}

// Cancel abandons a call whose context is done, and returns its error. It returns nil if the response
// arrived first.
func (p *Relay) Cancel(ctx context.Context) *rpcerr.Error {
	if !p.over.Peer.Abandon(p.id, !errors.Is(ctx.Err(), context.DeadlineExceeded)) { // the other node knows the deadline
		return nil
	}
	p.to.AddInFlight(-1)
	cmd := &p.request.Commands[0]
	e := rpcerr.FromContext(ctx, rpcerr.ExecutedMaybe).At(cmd.Name, cmd.Function, p.engine.Self.Name())
	p.ended(ctx, e)
	return e
}

// Resume makes the relay the execution's first attempt. The command then counts as started, however
// soon the context is done.
func (e *Execution) Resume(p *Relay) {
	e.First = p.settle
	e.Starts(0)
}

// passesUnseen reports whether the application wants to know nothing of the calls that the node passes on.
func (eng *Engine) passesUnseen() bool {
	heard := eng.Self.Observers.Snapshot()
	return eng.Self.Options.Tracer == nil && eng.Self.Options.AuthorizeEntry == nil && (heard == nil || !heard.Wants(hook.CommandStarted) && !heard.Wants(hook.CommandFinished) &&
		!heard.Wants(hook.CommandFailed) && !heard.Wants(hook.RequestStarted) && !heard.Wants(hook.RequestEnded))
}

// compose makes the request that the other node gets.
func (p *Relay) compose(request *wire.Request, from *Origin) {
	p.request = *request
	r := &p.request
	r.Hops = from.Hops + 1
	if t := tracing.FromRequest(request); t != nil {
		t.Inject(r)
	}
	if from.Node == "" {
		r.LeaseThreshold = 0 // a client has no use for a lease
	}
	p.caller = wire.Caller{Name: from.Identity.Name, Claims: from.Identity.Claims}
	r.Caller = &p.caller
}

// ended adds the outcome to the health of the place.
func (p *Relay) ended(ctx context.Context, err error) {
	p.engine.Learn(ctx, p.choice, p.request.Commands[0].Function, p.start, p.hops, err)
}

// settle returns the attempt, in the goroutine that goes on with the call.
func (p *Relay) settle(ctx context.Context) Attempt {
	a := Attempt{Choice: p.choice, Err: p.err}
	if p.unsent {
		a.Err = cluster.ErrNoLink
	}
	if a.Err == nil {
		a.Value, a.Err = p.read()
	} else {
		a.Err = rpcerr.From(rpcerr.FromPeer(a.Err)).At("", "", p.engine.cluster.NameOf(p.to)).WithHop(p.hops + 1)
	}
	p.frame, p.large, p.err = nil, nil, nil
	p.ended(ctx, a.Err)
	return a
}

// Reset drops what a passage refers to, except its memory. p may be nil.
func (p *Relay) Reset() {
	if p != nil && p.engine != nil {
		p.pending.Reset()
		p.quota = nil
		p.request, p.caller = wire.Request{}, wire.Caller{}
		p.engine, p.choice, p.to, p.over = nil, cluster.Choice{}, nil, nil
	}
}

// read decodes an answer that is not plain.
func (p *Relay) read() (codec.Value, error) {
	frame := p.frame
	if p.large != nil {
		frame = p.large.Join()
	}
	response, err := p.over.Peer.DecodeResponse(frame, &p.request)
	if err != nil {
		return codec.Value{}, rpcerr.From(rpcerr.FromPeer(err)).At("", "", p.engine.cluster.NameOf(p.to)).WithHop(p.hops + 1)
	}
	return p.engine.OnlyResult(response, p.to)
}
