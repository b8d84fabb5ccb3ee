package httpapi

import (
	"context"
	"errors"
	"net/http"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/hook"
	"github.com/mpreg/mpreg/internal/logging"
	"github.com/mpreg/mpreg/internal/rpc"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/session"
	"github.com/mpreg/mpreg/internal/wire"
)

// A Sender executes the application's requests on behalf of the sender of an HTTP request. It holds resources
// only during a request, so it needs no closing. It is safe for concurrent use.
type Sender struct {
	handler *Handler
	caller  *session.HTTPCaller
	r       *http.Request
}

// callerKey is the context key of the caller that [Handler.Handle] has authenticated. It includes the handler,
// because another node in the process has its own authenticator.
type callerKey struct{ handler *Handler }

// SenderOf authenticates r, unless [Handler.Handle] has done so.
func (h *Handler) SenderOf(r *http.Request) (*Sender, *rpcerr.Error) {
	// A request that the application makes up may have the context of one with other credentials.
	caller, ok := r.Context().Value(callerKey{h}).(*session.HTTPCaller)
	if !ok || !caller.MatchesRequest(r) {
		var rejection *rpcerr.Error
		entrance := session.HostHandler
		fromGateway := r.Proto == "" && r.Host == "localhost" // no HTTP server has received r: mpreggrpc has made it up
		if fromGateway || r.Context().Value(hook.ExtensionKey{}) != nil {
			entrance = session.Extension
		}
		caller, _, rejection = h.sessions.Authenticate(r, entrance)
		if rejection != nil {
			return nil, withBearerHint(rejection)
		}
	}
	return &Sender{handler: h, caller: caller, r: r}, nil
}

// Do executes request, and returns its results in the given codec, or in the node's if that is nil.
func (s *Sender) Do(ctx context.Context, request *wire.Request, results codec.Codec, receiver rpc.Receiver) (*wire.Response, error) {
	h := s.handler
	ctx, stop := within(ctx, s.r.Context())
	defer stop()
	if ctx.Err() != nil {
		return nil, rpcerr.FromContext(ctx, rpcerr.ExecutedNo)
	}
	if rejection := s.caller.Check(ctx); rejection != nil {
		return nil, rejection
	}
	ctx, quota, leave := h.enter(ctx, s.caller, s.r.RemoteAddr)
	defer leave()
	request.Size = request.EstimateSize()
	return h.engine.Caller(s.origin(quota), results).WithinHandler(s.r.Context()).Do(h.tracedContext(ctx, s.r.Header), request, receiver)
}

// Codec returns the node's codec.
func (s *Sender) Codec() codec.Codec { return s.handler.engine.Caller(s.origin(nil), nil).Codec() }

// HasCodec reports whether the node is configured with a codec.
func (s *Sender) HasCodec() bool { return s.handler.engine.Caller(s.origin(nil), nil).HasCodec() }

// Report counts a call that has failed in the caller.
func (s *Sender) Report(call *wire.Failed) { s.handler.engine.Caller(s.origin(nil), nil).Report(call) }

// Ready waits until the node accepts requests, or ctx is done.
func (s *Sender) Ready(ctx context.Context) error {
	return s.handler.engine.Caller(s.origin(nil), nil).WithinHandler(s.r.Context()).Ready(ctx)
}

func (s *Sender) origin(quota *admission.Quota) job.Origin {
	return s.caller.Origin(s.r.RemoteAddr, quota)
}

// enter begins a request of an authenticated caller at the address peer. It returns the request's context, which
// ends with the caller's credentials, and its quota. Call leave exactly once.
func (h *Handler) enter(
	ctx context.Context, caller *session.HTTPCaller, peer string,
) (_ context.Context, _ *admission.Quota, leave func()) {
	ctx, leave = caller.CancelOnExpiry(ctx)
	return ctx, h.quotas.get(logging.HostOf(peer), h.admission), leave
}

// within returns a context with the values of ctx that also has the deadline and the cancellation of outer.
func within(ctx, outer context.Context) (_ context.Context, stop func()) {
	if outer.Done() == nil || outer.Done() == ctx.Done() {
		return ctx, func() {}
	}
	deadline, hasDeadline := outer.Deadline()
	stopTimer := func() {}
	if hasDeadline {
		ctx, stopTimer = context.WithDeadline(ctx, deadline)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	propagate := func() {
		if !hasDeadline || !errors.Is(outer.Err(), context.DeadlineExceeded) { // a timeout must not become a cancellation
			cancel(context.Cause(outer))
		}
	}
	if outer.Err() != nil {
		propagate() // AfterFunc would let the request start first
	}
	unwatch := context.AfterFunc(outer, propagate)
	return ctx, func() {
		unwatch()
		cancel(nil)
		stopTimer()
	}
}
