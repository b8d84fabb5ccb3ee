package apperr

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// An error may pass through thousands of nested calls. Each must do a bounded amount of work, so neither the message
// nor the part of the error tree that mpreg inspects may grow with the depth. Package rpcerr bounds the details.
const (
	// maxNamedCalls is how many of the innermost calls a message names.
	maxNamedCalls = 4

	// maxNestedMessage is the size in bytes beyond which the wrappers of a deep error no longer add to its message.
	maxNestedMessage = 4 << 10

	// outerOmitted stands for what those wrappers would have added.
	outerOmitted = "(outer calls omitted) … "
)

// Propagate returns the error of a function that returned err, which is or wraps e. It keeps the
// code but marks the call as executed. If e came from a nested call, the detail "cause" describes
// it.
func Propagate(e *rpcerr.Error, err error) *rpcerr.Error {
	out := &rpcerr.Error{Code: e.Code, Message: e.Message, Executed: rpcerr.ExecutedYes, Details: e.Details, Cause: err}
	if out.Code <= 0 {
		out.Code = rpcerr.Failed // invalid on the wire
	}
	if err != error(e) && !rpcerr.IsPublic(err) { //nolint:errorlint // a wrapper has its own message
		out.Message = rpcerr.TrimNestedPrefixes(err.Error(), out.Code)
	}
	if out.Message == "" {
		out.Message = noMessage
	}
	if e.Function != "" {
		// A generated client returns an error with only the message, which must stay the text of its method.
		if out.Message == e.Message && needsCallName(e) && err.Error() != e.Message {
			out.Message = withCallName(e)
		}
		out.Details = e.WithoutRepeats().CauseDetails() // Carrying lists them again
	}
	call, deep := firstCall(err)
	if recoded := call != nil && e.Function == ""; recoded && len(out.Message) > maxNestedMessage { // it has no causes to count
		wraps, _ := call.Details[rpcerr.DetailLongWraps].(int64)
		out, deep = out.WithDetail(rpcerr.DetailLongWraps, wraps+1), deep || wraps >= rpcerr.MaxCauses
	}
	if deep {
		out.Cause = &maskedError{err: err, deep: true} // Carrying describes what it hides
		wrapped := out.Message != call.Message && strings.Contains(out.Message, call.Message)
		if wrapped && len(out.Message) > maxNestedMessage {
			out.Message = outerOmitted + strings.TrimPrefix(call.Message, outerOmitted)
		}
	}
	return Carrying(out, err)
}

// needsCallName reports whether the message of e, the error of a nested call, could pass for one about the outer call.
func needsCallName(e *rpcerr.Error) bool {
	if e.Code >= rpcerr.FirstApplicationCode || e.Code == rpcerr.Failed {
		return false
	}
	if limit := e.Limit(); limit == rpcerr.LimitCallDepth || limit == rpcerr.LimitNestedCalls {
		return false // the message names the functions
	}
	return e.CauseCount() < maxNamedCalls
}

// withCallName returns the message of e, preceded by the call that it is about.
func withCallName(e *rpcerr.Error) string {
	if e.Node == "" { // the call was never sent
		return fmt.Sprintf("calling %q: %s", e.Function, e.Message)
	}
	return fmt.Sprintf("calling %q on node %q: %s", e.Function, e.Node, e.Message)
}

// firstCall returns the first error of a call in err's tree, or nil. deep reports whether that tree has passed through at least
// [rpcerr.MaxCauses] calls.
func firstCall(err error) (first *rpcerr.Error, deep bool) {
	depth := 0
	var visit func(error) bool
	visit = func(err error) (skip bool) {
		switch masked, ok := err.(*maskedError); { //nolint:errorlint // only this node of the tree
		case ok && masked.deep:
			depth = rpcerr.MaxCauses
		case ok:
			walk(masked.err, visit)
		case rpcerr.IsPublic(err):
			if e, ok := rpcerr.Find(err); ok && e.Function != "" {
				first = cmp.Or(first, e)
				depth++
			}
		}
		return false
	}
	walk(err, visit)
	return first, first != nil && max(depth, first.CauseCount()) >= rpcerr.MaxCauses
}

// Output returns the first [DetailOutput] in err's tree that belongs to a call of function, or nil. An interceptor's error
// has its own details, but may wrap the error with the output.
//
// On the provider, function is empty, as it is in the method's error. The search then skips the errors of nested calls.
func Output(err error, function string) (sealed any) {
	walk(err, func(err error) (skip bool) {
		e, _ := rpcerr.Find(err)
		if e != nil && e.Function == function {
			sealed = cmp.Or(sealed, e.Details[DetailOutput])
		}
		return e == nil || function == "" && rpcerr.IsPublic(err) && e.Function != ""
	})
	return sealed
}
