package session

import (
	"context"
	"sync/atomic"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/engine"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/tracing"
	"github.com/mpreg/mpreg/internal/wire"
)

// pendingRequest is a request in progress. The goroutine that runs it owns and recycles it. Others
// find it in the session's table and may use it only while they hold session.mu.
type pendingRequest struct {
	*contexts

	ticket    admission.Ticket
	session   *session
	key       requestKey
	kind      link.Kind // of the JSON message
	message   []byte
	decoded   *wire.Request // nil until message is decoded
	large     *link.Large   // replaces message for a chunked frame until it is decoded
	principal *principal    // the peer's principal when the request arrived
	hops      int           // number of nodes that relayed the request

	exec       *engine.Execution
	window     *sendWindow        // nil unless the request asks for items or events
	input      *rpc.InputReceiver // nil without an input stream; guarded by session.mu
	responded  atomic.Bool
	inline     bool          // runs on the read goroutine
	relayState atomic.Int32  // notRelayed, relayActive or relayHalfDone
	relay      *engine.Relay // allocated by the first relayed call, and kept in the pool

	decodeBuffer wire.RequestBuffer // backs decoded
	memory       engine.Memory      // backs exec
}

// start admits a request and decodes it on another goroutine, so that a large message does not
// stall the read loop. message is copied unless it is owned.
func (s *session) start(kind link.Kind, key requestKey, message []byte, owned bool, class admission.RequestKind) {
	r, err := s.admit(kind, key, len(message), class)
	if err != nil {
		s.reject(kind, key, err)
		return
	}
	r.setMessage(message, owned)
	s.manager.admission.Go(r)
}

// maxInlineBytes is the size of the largest call that the read loop decodes itself. Later messages
// wait meanwhile.
const maxInlineBytes = 16 << 10

// startCall is like start for a message that is probably a single call. The read goroutine runs
// fast functions inline and relays calls of remote ones, since a handoff would cost more.
//
// A fast function may start to block, and each such call stalls the link until the read loop is handed
// off. So no call runs inline while an earlier one still does.
func (s *session) startCall(kind link.Kind, key requestKey, message []byte, owned bool, class admission.RequestKind) {
	if len(message) > maxInlineBytes {
		s.start(kind, key, message, owned, class)
		return
	}
	r, err := s.admit(kind, key, len(message), class)
	if err != nil {
		s.reject(kind, key, err)
		return
	}
	r.setMessage(message, owned)
	if r.decodeCall() {
		cmd := &r.decoded.Commands[0]
		switch o, everywhere := s.manager.offers.Match(cmd.Function, cmd.Locs); {
		case o != nil && !s.inlining.Load() && o.Fn.Inlinable(s.inFlight.Load() == 1):
			s.inlining.Store(true)
			r.inline = true
			s.link.RunInline(r)
			return
		case o == nil && !everywhere && s.tryRelay(r):
			return
		}
	}
	s.manager.admission.Go(r)
}

// startLarge is like start for a chunked frame.
func (s *session) startLarge(key requestKey, f *link.Large) {
	r, err := s.admit(link.Binary, key, f.Len(), admission.External)
	if err != nil {
		s.reject(link.Binary, key, err)
		return
	}
	r.large = f
	s.manager.admission.Go(r)
}

// admit applies admission control and registers the request. finish undoes it.
func (s *session) admit(kind link.Kind, key requestKey, size int, class admission.RequestKind) (*pendingRequest, *rpcerr.Error) {
	if s.inFlight.Load() >= int64(s.node.Config.MaxInFlightPerLink) && !s.peerIsNode() {
		return nil, rpcerr.InFlightError("in_flight_per_link", int64(s.node.Config.MaxInFlightPerLink),
			"requests running on this connection")
	}
	s.mu.Lock()
	duplicate := s.pending.get(key) != nil
	p := s.principal
	s.mu.Unlock()
	switch {
	case p == nil:
		return nil, s.unauthenticatedError()
	case duplicate:
		return nil, rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedNo,
			"request ID %q is already in use on this connection", key)
	}
	ticket, err := s.manager.admission.Admit(class, s.clientQuota(), size)
	if err != nil {
		return nil, err
	}
	s.inFlight.Add(1)
	if s.closeWhenIdle.Load() { // checked after the increment, so that CloseIfIdle cannot miss this request
		s.inFlight.Add(-1)
		ticket.Finish()
		s.CloseIfIdle()
		return nil, rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "this connection's token expired; reconnect")
	}
	s.running.Add(1)
	r := s.manager.newPendingRequest()
	r.ticket, r.session, r.key, r.kind, r.principal = ticket, s, key, kind, p
	r.values = s.ctx
	s.mu.Lock()
	s.pending.add(r)
	cause := s.cancelCause
	s.mu.Unlock()
	if cause != nil {
		r.cancel(context.Canceled, cause)
	}
	return r, nil
}

// setMessage stores message, copying it unless it is owned. The request's values refer to it.
func (r *pendingRequest) setMessage(message []byte, owned bool) {
	if !owned {
		message = link.Keep(message)
	}
	r.message = message
}

// Work implements [admission.Task].
func (r *pendingRequest) Work() {
	defer r.session.finish(r)
	r.execute()
}

// execute runs an admitted request. On timeout or cancellation the response is sent at once, even
// if the function ignores its context.
func (r *pendingRequest) execute() {
	request, err := r.decode(nil)
	if err != nil {
		r.reject(rpcerr.From(err).WithExecuted(rpcerr.ExecutedNo))
		return
	}
	origin := r.session.origin(request, r.principal)
	r.hops = int(origin.Hops)
	r.trace = tracing.FromRequest(request)
	if request.OnBehalfOf != "" {
		stop, err := r.delegate(&origin, request)
		if err != nil {
			r.reject(err)
			return
		}
		defer stop()
	} else if r.principal.delegateOnly {
		r.reject(rpcerr.New(rpcerr.PermissionDenied, rpcerr.ExecutedNo,
			"a supervised worker may only make calls on behalf of its callers; for other calls, connect to a node's regular port"))
		return
	}
	relayed := r.relayState.Load() != notRelayed
	if d := request.Timeout(); d > 0 && !relayed {
		r.setTimeout(d)
	}
	if request.Fetch != nil {
		r.serveFetch(request.Fetch)
		return
	}
	if err := r.prepare(origin, request); err != nil {
		r.reject(rpcerr.From(err))
		return
	}
	r.exec.SetScope(&r.scope)
	if relayed {
		r.exec.Resume(r.relay)
	}
	if r.inline {
		r.exec.SetInline(r.session.link)
	}
	r.setInterrupter(r)
	r.exec.Run(&r.requestContext, r)
	r.clearInterrupter() // so that a drain also waits for an early response
}

// decode returns the decoded request. cache may be nil.
func (r *pendingRequest) decode(cache *wire.DecodeCache) (*wire.Request, error) {
	p := r.session.peer
	switch {
	case r.decoded != nil:
		return r.decoded, nil
	case p == nil:
		request, err := wire.DecodeRequest(r.message)
		if request != nil {
			request.U = r.key.u
		}
		return request, err
	}
	if r.large != nil {
		r.message, r.large = r.large.Join(), nil
	}
	head, body, err := wire.DecodeFrameHeader(r.message)
	if err != nil {
		return nil, err
	}
	if cache == nil {
		cache = new(wire.DecodeCache)
	}
	return r.decodeBuffer.Decode(head, body, p.Codecs(), cache)
}

// decodeCall tries to decode the message on the read loop, and reports whether it is a valid single
// call.
func (r *pendingRequest) decodeCall() bool {
	cache := &r.session.decodeCache
	if r.session.peer == nil {
		r.decoded = r.decodeBuffer.TryDecodeJSON(r.message, r.key.u, cache)
	} else if request, err := r.decode(cache); err == nil {
		r.decoded = request
	}
	return r.decoded != nil && r.decoded.IsCall()
}

// prepare sets up the execution. If it fails, nothing has run.
func (r *pendingRequest) prepare(origin engine.Origin, request *wire.Request) (err error) {
	s := r.session
	request.Size = len(r.message)
	if r.exec, err = s.manager.engine.Prepare(origin, request, s.resultCodec(request), &r.memory); err != nil {
		return err
	}
	if request.Stream || request.Events {
		r.openWindow(request)
	}
	if input := request.Input(); input != nil {
		r.openInput(input)
	}
	return nil
}

// resultCodec returns the requested codec if this node has it, and otherwise JSON, which all peers
// support.
func (s *session) resultCodec(r *wire.Request) codec.Codec {
	if s.peer != nil && r.Accept != "" {
		if c := s.peer.Codecs()(r.Accept); c != nil {
			return c
		}
	}
	return codec.JSON{}
}

// interrupt responds to a request whose context was canceled while it was running.
func (r *pendingRequest) interrupt() {
	if r.exec == nil {
		r.cancelRelay()
		return
	}
	r.exec.Abandon()
	r.fail(r.exec.Interrupt(&r.requestContext), nil)
}

// finish releases and recycles a request that has stopped running.
func (s *session) finish(r *pendingRequest) {
	if !r.responded.Load() { // a bug in the node, but the caller must not hang
		r.fail(rpcerr.New(rpcerr.Internal, rpcerr.ExecutedMaybe, "request ended without a response"), nil)
	}
	r.clearInterrupter() // in case the function called runtime.Goexit
	r.cancel(context.Canceled, nil)
	r.input.Close()
	r.releaseSlot()
	r.ticket.Finish()
	s.CloseIfIdle()
	if r.inline {
		s.inlining.Store(false)
	}
	r.recycle()
	s.running.Done()
}

// releaseSlot frees the request's slot on the link and on the node. It is idempotent.
func (r *pendingRequest) releaseSlot() {
	if r.ticket.Active() {
		r.session.inFlight.Add(-1)
	}
	r.ticket.ReleaseSlot()
}
