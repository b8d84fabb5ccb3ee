package rpcerr

import (
	"context"
	"errors"
	"maps"
)

// ContextError converts the result of a context's Err method.
func ContextError(err error, executed Executed) *Error {
	code, message := Canceled, "call canceled by the caller"
	if errors.Is(err, context.DeadlineExceeded) {
		code, message = DeadlineExceeded, "call timed out"
	}
	return &Error{Code: code, Message: message, Executed: executed, Cause: err}
}

// cancelCause marks a cancellation by mpreg. An application's own cause may also be an Error, from
// an unrelated call, and must not be mistaken for one.
type cancelCause struct {
	err      *Error
	exported error // converted once, so that errors.Is matches what errors.As found
}

func (c *cancelCause) Error() string { return c.err.Error() }

func (c *cancelCause) Unwrap() error { return c.exported }

// AsCause returns a context cancellation cause from which [FromContext] recovers e.
func (e *Error) AsCause() error { return &cancelCause{e, Export(e)} }

// HasCause reports whether ctx was canceled with a cause from [Error.AsCause].
func HasCause(ctx context.Context) bool {
	_, ok := errors.AsType[*cancelCause](context.Cause(ctx))
	return ok
}

// FromContext returns the error for a context that is done: a copy of its cause if that came from
// [Error.AsCause], and otherwise the [ContextError].
func FromContext(ctx context.Context, executed Executed) *Error {
	if reason, ok := errors.AsType[*cancelCause](context.Cause(ctx)); ok {
		c := *reason.err
		c.Executed = executed
		c.Details = maps.Clone(c.Details) // every call under ctx gets one, which the application may modify
		return &c
	}
	return ContextError(ctx.Err(), executed)
}
