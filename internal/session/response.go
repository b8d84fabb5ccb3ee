package session

import (
	"context"

	"github.com/mpreg/mpreg/internal/cluster"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// Respond implements [replyTo].
func (r *pendingRequest) Respond(response *wire.Response, failure *rpcerr.Error, idle bool) {
	var leave func()
	if idle {
		leave = r.leave
	}
	switch {
	case failure != nil:
		r.fail(failure, leave)
	case r.Err() != nil: // a result that comes too late is not sent, even if interrupt has not answered yet
		r.session.manager.engine.ReleaseLeases(response)
		r.fail(r.exec.Interrupt(&r.RequestContext), leave)
	default:
		if r.session.Peer != nil && r.exec.Compact(response) {
			r.result = nil // the lease owns the buffer
		}
		r.respond(response, leave)
	}
}

// fail is respond with an error.
func (r *pendingRequest) fail(e *rpcerr.Error, queued func()) {
	e = e.At("", "", r.session.node.Name()).WithHop(r.hops)
	r.session.log.Debug("request failed", "request", r.key.String(), "command", e.Command, "function", e.Function,
		"code", int(e.Code), "executed", e.Executed.String(), "err", e.Message)
	r.respond(&wire.Response{U: r.key.u, Error: e.ToWire()}, queued)
}

// respond answers the request, unless that was done before. queued, if it is not nil, is called
// when the answer has its room in the link's queue. Until then the request keeps its place in
// the counts, which therefore bound the answers that wait for room.
func (r *pendingRequest) respond(response *wire.Response, queued func()) {
	s := r.session
	if !r.settle() {
		s.manager.engine.ReleaseLeases(response)
		return
	}
	if r.flow != nil {
		r.flow.end()
	}
	var err error
	if s.Peer != nil {
		err = s.answerFrame(r, response, queued)
	} else {
		err = s.answerJSON(r, response, queued)
	}
	// The link bounds how long an answer can wait. A caller that does not get its answer has
	// lost the link, and knows that.
	if err != nil {
		s.log.Debug("answer not sent", "request", r.key.String(), "err", err)
		s.manager.engine.ReleaseLeases(response)
	}
}

// settle notes that the request is about to be answered, and takes it out of the session's table. It
// reports false if that was done before.
func (r *pendingRequest) settle() bool {
	if !r.answered.CompareAndSwap(false, true) {
		return false
	}
	s := r.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pending.get(r.key) == r { // an auth message is not in pending, but a request with the same u may be
		s.pending.remove(r.key)
	}
	return true
}

// answerFrame sends an answer as a frame.
func (s *session) answerFrame(r *pendingRequest, response *wire.Response, queued func()) error {
	f := s.Peer.NewFrame()
	if err := f.Response(r.key.id, response, s.answerLimit()); err != nil {
		f.Reset()
		if err := f.Response(r.key.id, s.unsendable(r, err), 0); err != nil {
			return err
		}
	}
	if r.aside {
		return s.Peer.WriteBatched(context.Background(), f, queued)
	}
	return s.Peer.Write(context.Background(), f, queued)
}

// answerLimit returns the size up to which a frame suits both ends of the link.
func (s *session) answerLimit() int64 {
	limit := s.node.Config.MaxMessageBytes
	if theirs := s.Peer.RemoteHello().Limits.MessageBytes; theirs > 0 {
		limit = min(limit, theirs)
	}
	return limit
}

// answerJSON sends an answer as a JSON message.
func (s *session) answerJSON(r *pendingRequest, response *wire.Response, queued func()) error {
	if response.Error == nil && r.exec != nil && r.exec.HasLargeResult() { // an error may come while commands still run
		if r.aside {
			s.link.HandOffRead()
		}
		select {
		case s.writing <- struct{}{}:
			defer func() { <-s.writing }()
		case <-s.link.Done():
			return s.link.Err()
		}
	}
	buf := link.GetBuffer()
	defer link.PutBuffer(buf)
	var err error
	if *buf, err = wire.AppendResponse((*buf)[:0], response, s.node.Config.MaxMessageBytes); err != nil {
		*buf, _ = wire.AppendResponse((*buf)[:0], s.unsendable(r, err), 0)
	}
	if r.aside {
		return s.link.SendBatched(context.Background(), r.kind, *buf, queued)
	}
	return s.link.Send(context.Background(), r.kind, *buf, queued)
}

// unsendable returns what is sent in place of an answer that can't be written.
func (s *session) unsendable(r *pendingRequest, err error) *wire.Response {
	return &wire.Response{U: r.key.u, Error: rpcerr.From(err).WithExecuted(rpcerr.ExecutedYes).At("", "", s.node.Name()).WithHop(r.hops).ToWire()}
}

// answerFetch answers a request for a value that is held here, or by a node to which this one
// has a link.
func (r *pendingRequest) answerFetch(f *wire.Fetch) {
	s := r.session.node
	if r.session.Peer.RemoteHello().Node == "" {
		r.fail(rpcerr.New(rpcerr.PermissionDenied, rpcerr.ExecutedNo, "only nodes fetch what is held under a lease"), r.leave)
		return
	}
	if f.Node != s.ID && r.hops > cluster.MaxRelays {
		r.fail(rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "the request for a held result was passed on %d times", r.hops), r.leave)
		return
	}
	v, ok, err := r.session.manager.engine.Fetch(&r.RequestContext, f, r.hops, "")
	response := &wire.Response{U: r.key.u}
	switch {
	case err != nil:
		e := rpcerr.From(err)
		if e.Code == rpcerr.Internal {
			e = rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedNo, "%w", err)
		}
		r.fail(e, r.leave)
		return
	case ok:
		response.Results = []wire.Result{{Value: v}}
	}
	r.respond(response, r.leave)
}
