package engine

import (
	"bytes"
	"context"
	"errors"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/tracing"
	"github.com/mpreg/mpreg/internal/wire"
)

// A Relay is the fast path for a call that is routed to another node. The read goroutine of the
// caller's link forwards the call, and that of the target's link forwards the response: no goroutine
// waits and no value is decoded. Any response but a small result falls back to an [Execution], with the
// relay as its first attempt.
type Relay struct {
	pending rpc.RelayState
	quota   *admission.Quota
	engine  *Engine
	request wire.Request // as sent to the target
	caller  wire.Caller
	hops    int // of the incoming request
	choice  cluster.Choice
	member  *cluster.Member
	link    *cluster.Link // to member
	id      uint64        // of the request on that link
	start   int64         // by the node's clock
	unsent  bool          // the link was lost before the request was sent

	reservation *admission.Reservation // before the function's first result

	// A response that the fast path cannot handle, kept for Resume.
	frame []byte
	large *link.Large
	err   error
}

// PrepareRelay chooses the node to which p relays a plain call. It reports false if the call needs a
// full execution. It never blocks.
func (eng *Engine) PrepareRelay(p *Relay, origin *Origin, request *wire.Request) bool {
	cmd := &request.Commands[0]
	if !eng.canRelay() || request.Node != "" || request.OnBehalfOf != "" || request.WaitForRoute || request.Hedge ||
		request.Stream || request.Events || len(request.Splices) > 0 || request.Input() != nil || cmd.Options != nil || eng.checkRequest(origin, request) != nil {
		return false
	}
	if request.LeaseThreshold > 0 || eng.admission.ExpectsLargeResult(cmd.Function) {
		return false // the result may be large: it must be accounted for, or held under a lease
	}
	q := route.Query{Function: cmd.Function, Locs: cmd.Locs, From: origin.Node, Hops: int(origin.Hops), MayHaveRun: request.MayHaveRun}
	if q.Hops == 0 {
		q.Arguments = route.Arguments{List: cmd.Args, Keywords: len(cmd.Kwargs) > 0}
	} else {
		q.Key = request.KeyHash
	}
	choice, miss := eng.cluster.Routes.Choose(&q, nil)
	if miss != route.Found {
		return false
	}
	member := cluster.MemberOf(choice)
	var via *cluster.Link
	if member != nil {
		via = member.Link()
	}
	ok := via != nil
	if ok && origin.Quota != nil {
		p.reservation, ok = eng.admission.TryReserveResult(origin.Quota, cmd.Function)
	}
	if !ok {
		choice.Release(eng.node.Clock())
		return false
	}
	p.engine, p.quota, p.hops, p.choice, p.member, p.link = eng, origin.Quota, int(origin.Hops), choice, member, via
	p.buildRequest(request, origin)
	return true
}

// Send relays the call from the read goroutine of the link reader. If it reports true, handler is called
// once, possibly before Send returns, unless Cancel succeeds. Otherwise nothing was sent.
func (p *Relay) Send(handler rpc.Relay, reader *link.Link) bool {
	p.member.AddInFlight(1)
	p.start = p.engine.node.Clock()
	peer := p.link.Peer
	var err error
	if p.id, err = peer.ExpectResponse(&p.pending, handler); err == nil {
		p.unsent = peer.Forward(&p.pending, p.id, &p.request, reader) != nil
	}
	if err != nil || p.unsent && peer.Abandon(p.id, false) {
		p.member.AddInFlight(-1)
		p.choice.Release(p.engine.node.Clock())
		p.takeReservation().Release()
		return false
	}
	if p.hops == 0 {
		p.engine.creditBudgets(p.quota)
	}
	p.link.MarkUsed()
	return true
}

// Receive takes what the handler was called with. It reports true for a small result of at most limit
// bytes, which Reply can return undecoded. Anything else is kept for [Execution.Resume].
func (p *Relay) Receive(ctx context.Context, frame []byte, large *link.Large, err error, limit int64) bool {
	p.member.AddInFlight(-1)
	if err != nil || large != nil || !wire.IsResult(frame) || int64(len(frame)) > limit ||
		p.engine.admission.IsLargeResult(int64(len(frame))) {
		p.frame, p.large, p.err = bytes.Clone(frame), large, err
		return false
	}
	p.record(ctx, nil)
	return true
}

// Reply queues a received frame as the response to the caller's request id. It fails instead of blocking.
func (p *Relay) Reply(caller *rpc.Peer, id uint64, frame []byte, queued func()) error {
	return caller.ForwardResponse(&p.pending, id, frame, p.link.Peer.Link, queued)
}

// Cancel abandons a call whose context is done, and returns its error. It returns nil if the response
// arrived first.
func (p *Relay) Cancel(ctx context.Context) *rpcerr.Error {
	if !p.link.Peer.Abandon(p.id, !errors.Is(ctx.Err(), context.DeadlineExceeded)) { // the other node knows the deadline
		return nil
	}
	p.member.AddInFlight(-1)
	cmd := &p.request.Commands[0]
	e := rpcerr.FromContext(ctx, rpcerr.ExecutedMaybe).At(cmd.Name, cmd.Function, p.engine.node.Name())
	p.record(ctx, e)
	return e
}

// Resume makes the relay the execution's first attempt. The command then counts as started, however
// soon the context is done.
func (e *Execution) Resume(p *Relay) {
	e.relayed = p.attempt
	e.replaceReservation(p.takeReservation())
	e.tryStart(0)
}

func (p *Relay) takeReservation() *admission.Reservation {
	r := p.reservation
	p.reservation = nil
	return r
}

// Reset ends a finished relay. It drops the references but keeps its buffers. p may be nil.
func (p *Relay) Reset() {
	if p != nil && p.engine != nil {
		p.takeReservation().Finish(0) // the result, if any, was small
		p.pending.Reset()
		p.quota = nil
		p.request, p.caller = wire.Request{}, wire.Caller{}
		p.engine, p.choice, p.member, p.link = nil, cluster.Choice{}, nil, nil
		p.unsent, p.frame, p.large, p.err = false, nil, nil, nil
	}
}

// canRelay reports whether no tracer, authorizer or observer needs to see forwarded calls.
func (eng *Engine) canRelay() bool {
	observers := eng.node.Observers.Snapshot()
	return eng.node.Options.Tracer == nil && eng.node.Options.AuthorizeEntry == nil &&
		(observers == nil || !wantsCommandEvents(observers) && !wantsRequestEvents(observers))
}

// buildRequest builds the request for the target node.
func (p *Relay) buildRequest(request *wire.Request, origin *Origin) {
	p.request = *request
	r := &p.request
	r.Hops = origin.Hops + 1
	if t := tracing.FromRequest(request); t != nil {
		t.Inject(r)
	}
	p.caller = wire.Caller{Name: origin.Identity.Name, Claims: origin.Identity.Claims}
	r.Caller = &p.caller
}

// record updates the target's health.
func (p *Relay) record(ctx context.Context, err error) {
	p.engine.recordAttempt(ctx, p.choice, p.request.Commands[0].Function, p.start, p.hops, err)
}

// attempt converts the kept response to an attempt. It runs on the execution's goroutine.
func (p *Relay) attempt(ctx context.Context) attempt {
	a := attempt{choice: p.choice, err: p.err}
	if p.unsent {
		a.err = cluster.ErrNoLink
	}
	if a.err == nil {
		a.value, a.err = p.decode()
	} else {
		a.err = rpcerr.From(rpcerr.FromPeer(a.err)).At("", "", p.engine.cluster.NameOf(p.member)).WithHop(p.hops + 1)
	}
	p.frame, p.large, p.err = nil, nil, nil
	p.record(ctx, a.err)
	return a
}

// decode decodes the kept response.
func (p *Relay) decode() (codec.Value, error) {
	frame := p.frame
	if p.large != nil {
		frame = p.large.Join()
	}
	response, err := p.link.Peer.DecodeResponse(frame, &p.request)
	if err != nil {
		return codec.Value{}, rpcerr.From(rpcerr.FromPeer(err)).At("", "", p.engine.cluster.NameOf(p.member)).WithHop(p.hops + 1)
	}
	return p.engine.singleResult(response, p.member)
}
