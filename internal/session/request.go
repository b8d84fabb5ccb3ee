package session

import (
	"context"
	"strconv"
	"sync/atomic"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/engine"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/tracing"
	"github.com/mpreg/mpreg/internal/wire"
)

// requestKey tells the requests of a link apart: by the u of JSON messages, or by the id of
// frames.
type requestKey struct {
	u  string
	id uint64
}

func (k requestKey) String() string {
	if k.u != "" {
		return k.u
	}
	return strconv.FormatUint(k.id, 10)
}

// requestTable has requests by their keys. A map with requestKey as its key would take several times as long
// for each of the four steps of a call.
type requestTable struct {
	byID map[uint64]*pendingRequest
	byU  map[string]*pendingRequest
}

func newRequestTable() requestTable {
	return requestTable{make(map[uint64]*pendingRequest), make(map[string]*pendingRequest)}
}

func (t *requestTable) get(k requestKey) *pendingRequest {
	if k.u != "" {
		return t.byU[k.u]
	}
	return t.byID[k.id]
}

func (t *requestTable) add(r *pendingRequest) {
	if r.key.u != "" {
		t.byU[r.key.u] = r
	} else {
		t.byID[r.key.id] = r
	}
}

func (t *requestTable) remove(k requestKey) {
	if k.u != "" {
		delete(t.byU, k.u)
	} else {
		delete(t.byID, k.id)
	}
}

// each calls f for all requests.
func (t *requestTable) each(f func(*pendingRequest)) {
	for _, r := range t.byID {
		f(r)
	}
	for _, r := range t.byU {
		f(r)
	}
}

// pendingRequest is a request that came in on a session and has not been answered yet. The goroutine
// that runs it owns it, and recycles it. All others find it in the session's table, and use it only
// while they hold the session's mu.
type pendingRequest struct {
	requestState
	*contextMemory
	*callMemory
	passage *engine.Relay    // memory for a call that only other nodes can run; nil if none was passed on
	texts   wire.DecodeCache // of the call that used this memory before
	buffer  []byte           // for message
	result  []byte           // for the encoded result of a plain call
}

// requestState is the part of a pendingRequest that begins anew with each request.
type requestState struct {
	admission.Ticket
	session *session
	key     requestKey
	kind    link.Kind // of the JSON message
	message []byte
	read    *wire.Request // what the message says; nil if it was not decoded yet
	large   *link.Large   // the pieces of a large frame, instead of message, until they are decoded
	by      *Principal    // of the other end when the request came
	hops    int           // how many nodes have passed the request on

	exec      *engine.Execution
	flow      *sendWindow // items and events before the answer; nil if the request asks for neither
	answered  atomic.Bool
	delegated bool         // a worker's nested call: its parent may cancel the context at any time, so that is not reused
	aside     bool         // the reader of the link runs it
	passed    atomic.Int32 // notPassed, or how far it is
}

// begin admits a request and hands it to a goroutine that decodes it, so that the read loop
// goes on whatever the size of the message. message is copied unless it is owned.
func (s *session) begin(kind link.Kind, key requestKey, message []byte, owned bool, from admission.RequestKind) {
	r, err := s.admit(kind, key, len(message), from)
	if err != nil {
		s.refuse(kind, key, err)
		return
	}
	r.take(message, owned)
	s.manager.gate.Go(r)
}

// mostAside is the size up to which the reader of a link reads a call itself: the calls behind it wait
// for as long as it takes to decode it.
const mostAside = 16 << 10

// beginCall is begin for a message that is probably a call. If the function is known to be brief, the
// reader of the link runs it, and if only other nodes have the function, the reader passes the call on: to
// hand the call to another goroutine would take longer.
func (s *session) beginCall(kind link.Kind, key requestKey, message []byte, owned bool, from admission.RequestKind) {
	if len(message) > mostAside {
		s.begin(kind, key, message, owned, from)
		return
	}
	r, err := s.admit(kind, key, len(message), from)
	if err != nil {
		s.refuse(kind, key, err)
		return
	}
	r.take(message, owned)
	if r.decodeCall() {
		cmd := &r.read.Commands[0]
		switch o, everywhere := s.manager.offers.Match(cmd.Function, cmd.Locs); {
		case o != nil && o.Fn.Inlinable(s.inFlight.Load() == 1):
			r.aside = true
			s.link.RunInline(r)
			return
		case o == nil && !everywhere && s.passOn(r):
			return
		}
	}
	s.manager.gate.Go(r)
}

// take takes the message of a request, and copies it unless it is owned.
func (r *pendingRequest) take(message []byte, owned bool) {
	if !owned {
		r.buffer = append(r.buffer[:0], message...)
		message = r.buffer
	}
	r.message = message
}

// beginLarge is begin for a frame that came in pieces.
func (s *session) beginLarge(key requestKey, f *link.Large) {
	r, err := s.admit(link.Binary, key, f.Len(), admission.External)
	if err != nil {
		s.refuse(link.Binary, key, err)
		return
	}
	r.large = f
	s.manager.gate.Go(r)
}

// admit gives a request its place, if there is room for it. finish takes back what admit has
// counted.
func (s *session) admit(kind link.Kind, key requestKey, size int, from admission.RequestKind) (*pendingRequest, *rpcerr.Error) {
	if s.inFlight.Load() >= int64(s.node.Config.MaxInFlightPerLink) && !s.ofNode() {
		return nil, rpcerr.InFlightError("in_flight_per_link", int64(s.node.Config.MaxInFlightPerLink), "requests are running on this connection")
	}
	s.mu.Lock()
	taken := s.pending.get(key) != nil
	by := s.Principal
	s.mu.Unlock()
	switch {
	case by == nil:
		return nil, s.noToken()
	case taken:
		return nil, rpcerr.New(rpcerr.InvalidRequest, rpcerr.ExecutedNo, "another request with the id %q is running on this connection", key)
	}
	of := s.share
	if s.ofNode() {
		of = nil
	}
	place, err := s.manager.gate.Admit(from, of, size)
	if err != nil {
		return nil, err
	}
	s.inFlight.Add(1)
	if s.outdated.Load() { // looked at after the count: closeIfIdle closes the link only if it has begun nothing
		s.inFlight.Add(-1)
		place.Finish()
		s.CloseIfIdle()
		return nil, rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "the token of this link has expired: connect again")
	}
	s.running.Add(1)
	r := s.manager.newPendingRequest()
	r.Ticket, r.session, r.key, r.kind, r.by = place, s, key, kind, by
	r.Values = s.ctx
	s.mu.Lock()
	s.pending.add(r)
	over := s.over
	s.mu.Unlock()
	if over != nil {
		r.RequestContext.End(context.Canceled, over)
	}
	return r, nil
}

// ofNode reports whether the other end is a node. A node passes on the calls of many clients,
// and bounds them by what it takes itself.
func (s *session) ofNode() bool {
	return s.Peer != nil && s.Peer.Accepted() && s.Peer.RemoteHello().Node != ""
}

// work implements [task].
func (r *pendingRequest) Work() {
	defer r.session.finish(r)
	r.execute()
}

// execute runs an admitted request. If its deadline passes or its caller cancels it, the answer
// goes out at once, even if the function ignores its context.
func (r *pendingRequest) execute() {
	request, err := r.decode()
	if err != nil {
		r.refuse(rpcerr.From(err).WithExecuted(rpcerr.ExecutedNo))
		return
	}
	from := r.session.from(request, r.by)
	r.hops = int(from.Hops)
	r.Trace = tracing.FromRequest(request)
	if request.OnBehalfOf != "" {
		stop, err := r.speakFor(&from, request)
		if err != nil {
			r.refuse(err)
			return
		}
		defer stop()
	} else if r.by.DelegateOnly {
		r.refuse(rpcerr.New(rpcerr.PermissionDenied, rpcerr.ExecutedNo, "a worker that the node has started may call only on behalf of the callers of its functions: for other calls, connect to another port of the cluster"))
		return
	}
	passed := r.passed.Load() != notPassed
	if d := request.Timeout(); d > 0 && !passed {
		r.ExpireIn(d)
	}
	if request.Fetch != nil {
		r.answerFetch(request.Fetch)
		return
	}
	if err := r.prepare(from, request); err != nil {
		r.refuse(rpcerr.From(err))
		return
	}
	r.exec.Reuse(&r.scope, &r.result)
	if passed {
		r.exec.Resume(r.passage)
	}
	if r.aside {
		r.exec.SetInline(r.session.link)
	}
	r.Attend(r)
	r.exec.Run(&r.RequestContext, r)
	r.Unattend() // so that a drain waits for an early answer too
}

// refuse answers a request of which nothing runs.
func (r *pendingRequest) refuse(e *rpcerr.Error) {
	r.session.refused(r.key.String(), e)
	r.fail(e, r.leave)
}

// decode reads the request from its message.
func (r *pendingRequest) decode() (*wire.Request, error) {
	p := r.session.Peer
	switch {
	case r.read != nil:
		return r.read, nil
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
	return r.room.Decode(head, body, p.Codecs(), &r.texts)
}

// decodeCall decodes the message if it is a plain call without faults. Otherwise it returns false.
func (r *pendingRequest) decodeCall() bool {
	if r.session.Peer == nil {
		r.read = r.room.TryDecodeJSON(r.message, r.key.u, &r.texts)
	} else if request, err := r.decode(); err == nil {
		r.read = request
	}
	return r.read != nil && r.read.IsCall()
}

// prepare makes the execution of a request. An error says why nothing of the request may run.
func (r *pendingRequest) prepare(from engine.Origin, request *wire.Request) (err error) {
	s := r.session
	if from.Node == "" {
		request.LeaseThreshold = 0 // a client has no use for a lease
		if len(request.Splices) > 0 {
			return rpcerr.New(rpcerr.PermissionDenied, rpcerr.ExecutedNo, "only nodes pass on calls whose arguments are held elsewhere")
		}
	}
	if err := s.node.CheckCluster(request); err != nil {
		return err
	}
	if r.exec, err = s.manager.engine.Prepare(from, request, s.resultCodec(request), &r.Memory); err != nil {
		return err
	}

	if request.Stream || request.Events {
		r.openFlow(request)
	}
	return nil
}

// resultCodec returns the codec in which the results of a request are sent: the one that it
// asks for if this node has that, otherwise JSON, which every end has.
func (s *session) resultCodec(r *wire.Request) codec.Codec {
	if s.Peer != nil && r.Accept != "" {
		if c := s.Peer.Codecs()(r.Accept); c != nil {
			return c
		}
	}
	return codec.JSON{}
}

// Interrupt implements [interrupter]: it answers a request whose context has ended before the
// request did.
func (r *pendingRequest) Interrupt() {
	if r.exec == nil {
		r.giveUp()
		return
	}
	r.exec.Abandon()
	r.fail(r.exec.Interrupt(&r.RequestContext), nil)
}

// finish ends what admit began, when nothing of the request runs any more.
func (s *session) finish(r *pendingRequest) {
	if !r.answered.Load() { // this would be a bug of the node, and the caller must not wait for ever
		r.fail(rpcerr.New(rpcerr.Internal, rpcerr.ExecutedMaybe, "the request ended without an answer"), nil)
	}
	r.Unattend() // for a function that has ended its goroutine
	r.RequestContext.End(context.Canceled, nil)
	r.leave()
	r.Ticket.Finish()
	s.CloseIfIdle()
	r.recycle()
	s.running.Done()
}

// leave gives the request's place to other requests; see [admission.leave].
func (r *pendingRequest) leave() {
	if r.Active() {
		r.session.inFlight.Add(-1)
	}
	r.Ticket.ReleaseSlot()
}
