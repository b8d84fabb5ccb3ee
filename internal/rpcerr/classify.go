package rpcerr

import (
	"fmt"
	"slices"
	"strings"
)

// Names of limits.
const (
	LimitLargeFrames   = "large_frames"   // on large messages that a link receives concurrently
	LimitMaxConcurrent = "max_concurrent" // on the concurrent calls of a function
)

// Names of the limits on the nested calls below one outermost call.
const (
	LimitCallDepth   = "call_depth"   // on their depth
	LimitNestedCalls = "nested_calls" // on their number on one node
)

// Retryable reports whether a failed call did not start and may succeed on another node.
func Retryable(err error) bool {
	e := From(err)
	if e.Executed != ExecutedNo {
		return false
	}
	if e.Code == ResourceExhausted {
		limit, _ := e.Details[DetailLimit].(string)
		return IsLoadLimit(limit)
	}
	return e.Code.Has(Unserved)
}

// IsRelayDenied reports whether a provider has rejected a call only because of a node that relayed it. err may be nil.
func IsRelayDenied(err error) bool {
	return err != nil && Retryable(err) && From(err).Details[DetailRelayDenied] == true
}

// IsLoadLimit reports whether the named limit depends on a node's current load.
func IsLoadLimit(limit string) bool {
	return slices.Contains([]string{
		"in_flight", "in_flight_per_link", "in_flight_bytes", LimitMaxConcurrent, "calls_per_link", LimitLargeFrames,
	}, limit)
}

// ReasonMemory is the detail "reason" of work that a node has rejected because its process is near its memory limit.
const ReasonMemory = "memory"

// LacksMemory reports whether e has that reason.
func (e *Error) LacksMemory() bool {
	return e.Code == ResourceExhausted && e.Details[DetailReason] == ReasonMemory
}

// NamesQueue reports whether an error's details name the concurrency limit of a function that has a queue. Without one, its
// owner has asked for calls to fail instead of waiting.
func NamesQueue(details map[string]any) bool {
	return details[DetailLimit] == LimitMaxConcurrent && fmt.Sprint(details[DetailQueued]) != "0" // its type depends on the protocol
}

// ExceedsFixedLimit reports whether e is about a limit on the size of a request or of its outcome, which every
// retry would exceed too. That is unknown for an error that names no limit, or one of the application's own.
func (e *Error) ExceedsFixedLimit() bool {
	limit := e.Limit()
	if IsLoadLimit(limit) {
		return false
	}
	unit := limit[strings.LastIndex(limit, "_")+1:] // the name of a field may have underscores too
	return slices.Contains([]string{"bytes", "characters", "entries"}, unit) ||
		slices.Contains([]string{"depth", "elements", "references", LimitCallDepth, LimitNestedCalls}, limit)
}

// NoProvider returns the error of a call for which there is no provider. Its code is not NotFound, which callers would take for
// the function's own answer.
func NoProvider(format string, args ...any) *Error {
	e := New(Unavailable, ExecutedNo, format, args...)
	e.Details = map[string]any{DetailNoProvider: true}
	return e
}

// LacksProvider reports whether e comes from [NoProvider], perhaps in a nested call.
func (e *Error) LacksProvider() bool {
	return e.Code == Unavailable && e.flaggedAtSource(DetailNoProvider)
}

// IsLost reports whether a call may have run on a node that is no longer reachable.
func IsLost(err error) bool {
	e := From(err)
	return e.Code == Unavailable && e.Executed == ExecutedMaybe
}

// IsRestarting reports whether a call failed for lack of a worker that is being started again.
func IsRestarting(err error) bool {
	e := From(err)
	return e.Code == Unavailable && e.Executed != ExecutedYes && e.Details[DetailRestarting] == true
}

// MayHaveRun reports whether a function may have run in an attempt that ended with err, which is nil if there was none.
func MayHaveRun(err error) bool { return err != nil && From(err).Executed != ExecutedNo }

// AfterAttempt returns the failure of a retry. If the function may have run in the previous attempt,
// the returned error does not claim that it never ran.
func AfterAttempt(previous, failure error) error {
	if !MayHaveRun(previous) || MayHaveRun(failure) {
		return failure
	}
	return From(failure).WithExecuted(ExecutedMaybe)
}

// RejectionLogKey returns the log throttle key for a link rejected by either end.
func RejectionLogKey(e *Error, cluster string) string {
	if e.Code == WrongCluster {
		return "foreign cluster " + cluster
	}
	return e.Code.String() + e.Message
}
