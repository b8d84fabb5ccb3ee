package session

import (
	"context"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// On a congested link, results wait in the write queue. Sending a result whose caller has given up would delay later
// results until they expire too. So a queued result that is large or ends a stream is withdrawn when its request is
// canceled or its deadline passes. A short error takes its place, because every request must get a response.

// minWithdrawnBytes is the size above which a result is worth replacing by an error. A response that carries a
// lease is never larger, so withdrawing cannot lose a lease.
const minWithdrawnBytes = 1 << 10

// setResponseOptions fills in the options for sending a response of size bytes. The response is ordered after the
// request's items and events. A successful response can be withdrawn if it is large or ends a stream.
func (r *pendingRequest) setResponseOptions(o *link.SendOptions, response *wire.Response, size int) {
	if r.window != nil {
		o.Stream = &r.window.stream
	}
	worthWithdrawing := size > minWithdrawnBytes || response.Streamed
	if response.Error == nil && worthWithdrawing {
		o.Caller = r.decoded.CallerKey
		o.Call = r.key.response()
		o.Deadline = r.deadline
		o.Expirer = r.session
	}
}

// closeWindow ends the items and events of a request. It drops those that are still queued if the caller has given up.
func (r *pendingRequest) closeWindow(response *wire.Response) {
	r.window.close()
	err := r.Err()
	if err == nil || response.Error == nil {
		return
	}
	// When the node cancels a request, it sets a cause. The caller's cancellation and deadline set none, in which case
	// the cause is err itself.
	callerGaveUp := context.Cause(&r.requestContext) == err //nolint:errorlint // a cause that wraps err must not match
	if callerGaveUp {
		r.session.link.Discard(&r.window.stream)
	}
}

// withdrawResponse withdraws the response to a canceled request, if it is still queued.
func (s *session) withdrawResponse(kind link.Kind, key requestKey) {
	if s.link.Withdraw(key.response()) {
		s.replaceResponse(kind, key, rpcerr.New(rpcerr.Canceled, rpcerr.ExecutedYes, "call canceled before its result was sent"))
	}
}

// Expired implements [link.Expirer]. The link calls it after withdrawing a response whose deadline has passed.
func (s *session) Expired(call link.Call, kind link.Kind) {
	e := rpcerr.New(rpcerr.DeadlineExceeded, rpcerr.ExecutedYes,
		"deadline exceeded before the result was sent: the connection is congested or too slow")
	// The call has already counted as a success, so Refuse records the congestion for the node's status. It rejects
	// nothing.
	s.node.Refuse(s.link.RemoteAddr(), "congestion", e.Message)
	s.replaceResponse(s.replyKind(kind), requestKey{id: call.ID, u: call.Name}, e)
}

func (s *session) replaceResponse(kind link.Kind, key requestKey, e *rpcerr.Error) {
	s.log.Debug("response withdrawn", "request", key.String(), "code", int64(e.Code))
	s.protocol.sendError(kind, key, e)
}

// response returns the link's name for the response to a request.
func (k requestKey) response() link.Call { return link.Call{ID: k.id, Name: k.u, Response: true} }
