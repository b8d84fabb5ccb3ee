package session

import (
	"context"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// On a congested link, results wait in the write queue. Sending those whose callers have given up would make later ones
// expire too. So they are withdrawn, and a short error takes their place: every request gets a response.

// minWithdrawnBytes is the size above which a result is worth replacing by an error. A response with a lease is never
// larger, so none is lost.
const minWithdrawnBytes = 1 << 10

// setResponseOptions adds to o how to send a response of size bytes.
func (r *pendingRequest) setResponseOptions(o *link.SendOptions, response *wire.Response, size int) {
	if r.window != nil {
		o.Stream = &r.window.stream
	}
	if response.Error == nil && (size > minWithdrawnBytes || response.Streamed) {
		o.Caller = r.decoded.CallerKey
		o.Call = r.key.response()
		o.Deadline = r.deadline
		o.Expirer = r.session
	}
}

// closeWindow ends the items and events of a request. It drops those that are still queued if the caller has given up.
func (r *pendingRequest) closeWindow(response *wire.Response) {
	r.window.close()
	if err := r.Err(); err != nil && response.Error != nil && context.Cause(&r.requestContext) == err { //nolint:errorlint // the node sets a cause when it cancels
		r.session.link.Discard(&r.window.stream)
	}
}

// withdrawResponse withdraws the response to a canceled request, if it is still queued.
func (s *session) withdrawResponse(kind link.Kind, key requestKey) {
	if s.link.Withdraw(key.response()) {
		s.replaceResponse(kind, key, rpcerr.New(rpcerr.Canceled, rpcerr.ExecutedYes, "call canceled before its result was sent"))
	}
}

// Expired implements [link.Expirer].
func (s *session) Expired(call link.Call, kind link.Kind) {
	e := rpcerr.New(rpcerr.DeadlineExceeded, rpcerr.ExecutedYes,
		"deadline exceeded before the result was sent: the connection is congested or too slow")
	// The call has already counted as a success.
	s.node.Refuse(s.link.RemoteAddr(), "congestion", e.Message)
	s.replaceResponse(s.replyKind(kind), requestKey{id: call.ID, u: call.Name}, e)
}

func (s *session) replaceResponse(kind link.Kind, key requestKey, e *rpcerr.Error) {
	s.log.Debug("response withdrawn", "request", key.String(), "code", int64(e.Code))
	s.protocol.sendError(kind, key, e)
}

// response returns the link's name for the response to a request.
func (k requestKey) response() link.Call { return link.Call{ID: k.id, Name: k.u, Response: true} }
