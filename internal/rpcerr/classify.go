package rpcerr

import (
	"errors"
	"slices"

	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/wire"
)

// ErrStreamRetried is what an interceptor gets that repeats a stream which has ended well.
var ErrStreamRetried error = New(Internal, ExecutedYes, "an interceptor sends a stream again of which items have come")

// These are names of details of an [Error], besides those of package wire.
const (
	DetailIdempotent  = "idempotent"   // false if the worker that ran the call had not declared its function idempotent, though other workers had
	detailRetryBudget = "retry_budget" // "exhausted" if a call was not tried again because the budget was spent
	DetailCluster     = "cluster"      // the cluster id of the node that refuses a link
	DetailReason      = "reason"       // reasonSelf, or absent
)

// LimitLargeFrames is the value of the detail "limit" for the large messages that arrive
// on a link at the same time.
const LimitLargeFrames = "large_frames"

// DrainedReason is the reason in the close frame of a node that has answered all requests
// of a link. So a client knows that the node never began a request that it still waits
// for.
const DrainedReason = "drained"

// Retryable reports whether a failed call did not start, and may start at another node.
func Retryable(err error) bool {
	e := From(err)
	if e.Executed != ExecutedNo {
		return false
	}
	switch e.Code {
	case Unavailable, NotFound:
		return true
	case ResourceExhausted:
		limit, _ := e.Details[wire.DetailLimit].(string)
		return IsLoadLimit(limit)
	default:
		return false
	}
}

// IsLoadLimit reports whether a limit is one that is hit because much is going on at a node.
func IsLoadLimit(limit string) bool {
	return slices.Contains([]string{"in_flight", "in_flight_per_link", "in_flight_bytes", "max_concurrent", "calls_per_link", LimitLargeFrames}, limit)
}

// IsLost reports whether a call may have run, on a node that is gone.
func IsLost(err error) bool {
	e := From(err)
	return e.Code == Unavailable && e.Executed == ExecutedMaybe
}

// LinkLostError returns the error of the calls that waited on a lost link. cause is why the
// link ended.
func LinkLostError(cause error) *Error {
	if closed, ok := errors.AsType[*link.CloseError](cause); ok && closed.Code == link.StatusGoingAway && closed.Reason == DrainedReason {
		// The node closed the link behind its last answer: it never began the other
		// requests.
		return New(Unavailable, ExecutedNo, "the node stopped before it took the request: %w", cause)
	}
	return New(Unavailable, ExecutedMaybe, "the link was lost before the answer came: %w", cause)
}

// LimitError returns an error that names the limit that was reached, and its value.
func LimitError(limit string, most int64, executed Executed, format string, args ...any) *Error {
	e := New(ResourceExhausted, executed, format, args...)
	e.Details = map[string]any{wire.DetailLimit: limit, wire.DetailMax: most}
	return e
}

// InFlightError returns the error of a request or call that is refused because there are
// too many. what says of what, such as "requests are running on this node".
func InFlightError(limit string, most int64, what string) *Error {
	return LimitError(limit, most, ExecutedNo, "%d %s already, which is the limit: try again later", most, what)
}

var ErrTokenExpired = errors.New("the token has expired")

// ClientBudgetExhausted returns the error of a request that a client does not send again because
// its retry budget is spent.
func ClientBudgetExhausted(failure *Error) *Error {
	e := failure.WithDetail(detailRetryBudget, "exhausted")
	e.Message += "; it was not tried again, because the client's retry budget is exhausted: too many calls fail"
	return e
}

// NodeBudgetExhausted returns the error of a call that a node does not try elsewhere because the
// node's retry budget is spent.
func NodeBudgetExhausted(e *Error) *Error {
	c := e.WithDetail(detailRetryBudget, "exhausted")
	c.Message += "; it was not tried elsewhere, because the retry budget is exhausted: too many calls fail"
	return c
}

// RejectionLogKey returns the key under which the refusal of a link is logged, whichever end
// refuses. Refusals with the same key are logged once an hour.
func RejectionLogKey(e *Error, cluster string) string {
	if e.Code == WrongCluster {
		return "foreign cluster " + cluster
	}
	return e.Code.String() + e.Message
}

var ErrNotServing = New(Unavailable, ExecutedNo, "the node does not serve yet")
