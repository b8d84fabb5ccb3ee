package session

import (
	"bytes"
	"context"
	"errors"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/dispatch"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/invoke"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/quota"
	"github.com/mpreg/mpreg/internal/route"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/tracing"
	"github.com/mpreg/mpreg/internal/wire"
)

// relay is the first attempt to run a call whose function only other nodes have. The reader of the caller's
// link sends the call on, and the reader of the other node's link gives the answer back: no goroutine waits,
// and neither decodes a value. Whatever is not a plain answer goes the way of all calls, and this attempt
// counts as the first one there.
type relay struct {
	rpc.Passage
	router  *dispatch.Router
	request wire.Request // as the other node gets it
	caller  wire.Caller
	hops    int // of the request that came
	choice  invoke.Choice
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

// The states of a request that is passed on. Its reader and the answer each end their part.
const (
	notPassed  = iota
	passing    // both parts go on
	halfPassed // one part has ended
)

// passOn passes a call on if it asks for nothing but a result. It reports false if it has done nothing. The
// reader of the link calls it, so it does not wait.
func (s *session) passOn(r *pendingRequest) bool {
	rt, request := &s.node.Router, r.read
	if s.Peer == nil || !s.node.passesUnseen() || request.Node != "" || request.OnBehalfOf != "" ||
		request.WaitForRoute || request.Hedge || request.Stream || request.Events || len(request.Splices) > 0 ||
		request.Commands[0].Manner != nil || s.node.CheckCluster(request) != nil || r.Err() != nil {
		return false
	}
	from, cmd := s.from(request, r.by), &request.Commands[0]
	if from.Node != "" && request.Keep > 0 || s.node.Sizes.Of(cmd.Function) > 0 {
		return false // the result may be large: it is counted, or held under a lease
	}
	q := route.Query{Function: cmd.Function, Locs: cmd.Locs, From: from.Node, Hops: int(from.Hops), Again: request.Again}
	if q.Hops == 0 {
		q.Arguments = route.Arguments{List: cmd.Args, Keywords: len(cmd.Kwargs) > 0}
	}
	f, miss := rt.Routes.Choose(&q, nil)
	if miss != route.Found {
		return false
	}
	to := rt.Linked(f.Place.Node)
	if to == nil || f.Probe {
		f.Skip(rt.Self.Clock())
		return false
	}
	p := r.passage
	if p == nil {
		p = new(relay)
		r.passage = p
	}
	p.router, p.hops, p.choice, p.to, p.over = rt, int(from.Hops), f, to, to.Best.Load()
	if p.over == nil {
		return false
	}
	p.compose(request, &from)
	return s.pass(r, p, from.Quota)
}

// passesUnseen reports whether the application wants to know nothing of the calls that the node passes on.
func (n *Node) passesUnseen() bool {
	heard := n.Observers.All()
	return n.Options.Tracer == nil && n.Options.AuthorizeIn == nil && (heard == nil || !heard.Wants(hook.CommandStarted) && !heard.Wants(hook.CommandFinished) &&
		!heard.Wants(hook.CommandFailed) && !heard.Wants(hook.RequestStarted) && !heard.Wants(hook.RequestEnded))
}

// compose makes the request that the other node gets.
func (p *relay) compose(request *wire.Request, from *invoke.Origin) {
	p.request = *request
	r := &p.request
	r.Hops = from.Hops + 1
	if request.Traceparent != "" {
		t := tracing.NewTrace(request.Traceparent, request.Headers[tracing.HeaderTracestate])
		t.Inject(r)
	}
	if from.Node == "" {
		r.Keep = 0 // a client has no use for a lease
	}
	p.caller = wire.Caller{Name: from.Identity.Name, Claims: from.Identity.Claims}
	r.Caller = &p.caller
}

// pass sends the request on. It reports false if the request was not sent.
func (s *session) pass(r *pendingRequest, p *relay, of *quota.Client) bool {
	r.hops = p.hops
	if d := p.request.Timeout(); d > 0 {
		r.ExpireIn(d)
	}
	p.to.InFlight.Add(1)
	p.start = p.router.Self.Clock()
	r.passed.Store(passing) // before the answer can come, which is an error if the link is lost now
	var err error
	if p.id, err = p.over.Peer.Expect(&p.Passage, r); err != nil {
		return s.stay(r, p)
	}
	p.unsent = p.over.Peer.Pass(&p.Passage, p.id, &p.request, s.link) != nil
	if p.unsent && p.over.Peer.Withdraw(p.id, false) {
		return s.stay(r, p)
	}
	r.Attend(r) // only now, so that a CANCEL comes behind its CALL
	if p.hops == 0 {
		p.router.Earn(of)
	}
	p.over.Used.Add(1)
	r.endPart()
	return true
}

// stay undoes pass: the request goes the way of all calls, and nothing of it was sent. It returns false.
func (s *session) stay(r *pendingRequest, p *relay) bool {
	p.to.InFlight.Add(-1)
	r.passed.Store(notPassed)
	return false
}

// endPart ends the part of the reader, or that of the answer. The one that ends last ends the request, or has
// it go the way of all calls.
func (r *pendingRequest) endPart() {
	if r.passed.CompareAndSwap(passing, halfPassed) {
		return
	}
	if r.answered.Load() {
		r.session.finish(r)
		return
	}
	r.Unattend()
	r.session.node.Gate.Pool.Do(r)
}

// Answered implements [rpc.Relay].
func (r *pendingRequest) Answered(frame []byte, large *link.Large, err error) {
	p, s := r.passage, r.session
	p.to.InFlight.Add(-1)
	if err != nil || large != nil || !wire.IsResult(frame) || int64(len(frame)) > min(s.answerLimit(), quota.NotableResult) {
		p.frame, p.large, p.err = bytes.Clone(frame), large, err
		r.endPart()
		return
	}
	r.settle()
	p.ended(&r.RequestContext, nil)
	if s.Peer.PassBack(&p.Passage, r.key.id, frame, p.over.Peer.Link, r.leave) != nil {
		late := s.Peer.NewFrame()
		_ = late.Answer(r.key.id, frame) // its head was read before
		go func() {                      // waits until the caller has read more
			defer r.endPart()
			if err := s.Peer.Write(context.Background(), late, r.leave); err != nil {
				s.log.Debug("answer not sent", "request", r.key.String(), "err", err)
			}
		}()
		return
	}
	r.endPart()
}

// giveUp answers a call that was passed on and whose context has ended.
func (r *pendingRequest) giveUp() {
	p := r.passage
	if !p.over.Peer.Withdraw(p.id, !errors.Is(r.Err(), context.DeadlineExceeded)) { // the other node knows the deadline
		return // the answer came first
	}
	p.to.InFlight.Add(-1)
	cmd := &p.request.Commands[0]
	e := rpcerr.FromContext(&r.RequestContext, rpcerr.ExecutedMaybe).At(cmd.Name, cmd.Function, p.router.Self.Name())
	p.ended(&r.RequestContext, e)
	r.fail(e, nil)
	go r.endPart() // which waits until giveUp has returned
}

// ended adds the outcome to the health of the place.
func (p *relay) ended(ctx context.Context, err error) {
	p.router.Learn(ctx, p.choice, p.request.Commands[0].Function, p.start, p.hops, err)
}

// settle returns the attempt, in the goroutine that goes on with the call.
func (p *relay) settle(ctx context.Context) invoke.Attempt {
	a := invoke.Attempt{Choice: p.choice, Err: p.err}
	if p.unsent {
		a.Err = cluster.ErrNoLink
	}
	if a.Err == nil {
		a.Value, a.Err = p.read()
	} else {
		a.Err = rpcerr.From(rpcerr.FromPeer(a.Err)).At("", "", p.router.NameOf(p.to)).WithHop(p.hops + 1)
	}
	p.frame, p.large, p.err = nil, nil, nil
	p.ended(ctx, a.Err)
	return a
}

// forget drops what a passage refers to, except its memory. p may be nil.
func (p *relay) forget() {
	if p != nil && p.router != nil {
		p.Forget()
		p.request, p.caller = wire.Request{}, wire.Caller{}
		p.router, p.choice, p.to, p.over = nil, invoke.Choice{}, nil, nil
	}
}

// read decodes an answer that is not plain.
func (p *relay) read() (codec.Value, error) {
	frame := p.frame
	if p.large != nil {
		frame = p.large.Join()
	}
	response, err := p.over.Peer.Read(frame, &p.request)
	if err != nil {
		return codec.Value{}, rpcerr.From(rpcerr.FromPeer(err)).At("", "", p.router.NameOf(p.to)).WithHop(p.hops + 1)
	}
	return p.router.OnlyResult(response, p.to)
}
