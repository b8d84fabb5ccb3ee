package rpcerr

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/mpreg/mpreg/internal/wire"
)

// Code mirrors mpreg.Code.
type Code int

// These mirror the constants of package mpreg.
const (
	NotFound          Code = 1001
	Internal          Code = 1002
	Failed            Code = 1003
	InvalidRequest    Code = 1004
	WrongCluster      Code = 1005
	InvalidArgument   Code = 1006
	DeadlineExceeded  Code = 1007
	Canceled          Code = 1008
	Unauthenticated   Code = 1009
	PermissionDenied  Code = 1010
	ResourceExhausted Code = 1011
	Unavailable       Code = 1012
)

var codeNames = map[Code]string{
	NotFound: "not_found", Internal: "internal", Failed: "failed", InvalidRequest: "invalid_request",
	WrongCluster: "wrong_cluster", InvalidArgument: "invalid_argument", DeadlineExceeded: "deadline_exceeded",
	Canceled: "canceled", Unauthenticated: "unauthenticated", PermissionDenied: "permission_denied",
	ResourceExhausted: "resource_exhausted", Unavailable: "unavailable",
}

// String returns the code's name, such as "not_found".
func (c Code) String() string {
	if name, ok := codeNames[c]; ok {
		return name
	}
	return fmt.Sprintf("code %d", int(c))
}

// Error makes a Code usable as a target of errors.Is.
func (c Code) Error() string { return "mpreg: " + c.String() }

// Executed mirrors mpreg.Executed.
type Executed uint8

// These mirror the constants of package mpreg.
const (
	ExecutedMaybe Executed = iota
	ExecutedNo
	ExecutedYes
)

// String returns the wire form: "no", "yes" or "maybe".
func (e Executed) String() string {
	switch e {
	case ExecutedNo:
		return "no"
	case ExecutedYes:
		return "yes"
	default:
		return "maybe"
	}
}

func parseExecuted(s any) Executed {
	switch s {
	case "no":
		return ExecutedNo
	case "yes":
		return ExecutedYes
	default:
		return ExecutedMaybe
	}
}

// Error mirrors mpreg.Error.
type Error struct {
	Code     Code
	Message  string
	Command  string
	Function string
	Node     string
	Executed Executed
	Details  map[string]any
	Cause    error
}

// errorf mirrors mpreg.Errorf.
func errorf(code Code, format string, args ...any) *Error {
	err := fmt.Errorf(format, args...)
	cause := errors.Unwrap(err)
	if _, several := err.(interface{ Unwrap() []error }); several {
		cause = err
	}
	return &Error{Code: code, Message: err.Error(), Cause: cause}
}

// Error returns the code, message, location and execution status.
func (e *Error) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "mpreg: %s: %s", e.Code.String(), e.Message)
	sep := " ("
	part := func(format string, args ...any) {
		b.WriteString(sep)
		fmt.Fprintf(&b, format, args...)
		sep = ", "
	}
	if e.Command != "" && e.Command != e.Function {
		part("command %q", e.Command)
	}
	if e.Function != "" {
		part("function %q", e.Function)
	}
	if e.Node != "" {
		part("node %q", e.Node)
	}
	if hop, ok := e.Details[wire.DetailHop].(int64); ok && hop > 0 {
		part("hop %d", hop)
	}
	switch e.Executed {
	case ExecutedNo:
		part("not executed")
	case ExecutedYes:
		part("executed")
	case ExecutedMaybe:
		if sep != " (" {
			part("may have been executed")
		}
	}
	if sep != " (" {
		b.WriteString(")")
	}
	return b.String()
}

// Is matches e's code, as a Code or an mpreg.Code, and the corresponding context error.
func (e *Error) Is(target error) bool {
	switch target {
	case context.DeadlineExceeded:
		return e.Code == DeadlineExceeded
	case context.Canceled:
		return e.Code == Canceled
	}
	code, ok := target.(Code)
	if _, wraps := target.(interface{ Unwrap() error }); !ok && !wraps && public.Bare(target) {
		code, ok = public.FindCode(target)
	}
	return ok && code == e.Code
}

// Unwrap returns the cause, which is nil for errors from other processes.
func (e *Error) Unwrap() error { return e.Cause }

// ErrClosed is the value of mpreg.ErrClosed.
var ErrClosed = errors.New("mpreg: client is closed")

// New returns an Error with a formatted message. Operands of %w become its cause.
func New(code Code, executed Executed, format string, args ...any) *Error {
	e := errorf(code, format, args...)
	e.Executed = executed
	return e
}

// ContextError converts the result of a context's Err method.
func ContextError(err error, executed Executed) *Error {
	code, message := Canceled, "the caller gave up"
	if errors.Is(err, context.DeadlineExceeded) {
		code, message = DeadlineExceeded, "the deadline passed before the call ended"
	}
	return &Error{Code: code, Message: message, Executed: executed, Cause: err}
}

// cancelCause marks a cancellation by mpreg. An application's own cause may also be an Error, from
// an unrelated call, and must not be mistaken for one.
type cancelCause struct{ err *Error }

func (c *cancelCause) Error() string { return c.err.Error() }

func (c *cancelCause) Unwrap() error { return Export(c.err) }

// AsCause returns a context cancellation cause from which [FromContext] recovers e.
func (e *Error) AsCause() error { return &cancelCause{e} }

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
		return &c
	}
	return ContextError(ctx.Err(), executed)
}

// From returns the internal, public or wire error in err's tree as an *Error. It wraps any other
// error with the code Internal.
func From(err error) *Error {
	if e, ok := Find(err); ok {
		return e
	}
	if w, ok := errors.AsType[*wire.Error](err); ok {
		return FromWire(w)
	}
	return &Error{Code: Internal, Message: err.Error(), Cause: err}
}

// At returns a copy of e with the command, function and node filled in where they are empty.
func (e *Error) At(command, function, node string) *Error {
	c := *e
	if c.Command == "" {
		c.Command = command
	}
	if c.Function == "" {
		c.Function = function
	}
	if c.Node == "" {
		c.Node = node
	}
	return &c
}

// WithHop returns e with the number of nodes that relayed the command, unless it is already set.
func (e *Error) WithHop(n int) *Error {
	if n == 0 || e.Details[wire.DetailHop] != nil {
		return e
	}
	return e.WithDetail(wire.DetailHop, int64(n))
}

// WithExecuted returns a copy of e with Executed replaced.
func (e *Error) WithExecuted(executed Executed) *Error {
	c := *e
	c.Executed = executed
	return &c
}

// WithDetail returns a copy of e with a detail set.
func (e *Error) WithDetail(key string, value any) *Error {
	c := *e
	c.Details = maps.Clone(e.Details)
	if c.Details == nil {
		c.Details = make(map[string]any, 1)
	}
	c.Details[key] = value
	return &c
}

// fieldDetails are the details of a wire.Error that are fields of an Error.
var fieldDetails = []string{wire.DetailCommand, wire.DetailFunction, wire.DetailNode, wire.DetailExecuted}

// ToWire converts e to its wire form.
func (e *Error) ToWire() *wire.Error {
	w := &wire.Error{Code: wire.Code(e.Code), Message: e.Message, Details: maps.Clone(e.Details), Cause: e.Cause}
	if w.Details == nil {
		w.Details = make(map[string]any, len(fieldDetails))
	}
	for i, value := range []string{e.Command, e.Function, e.Node} {
		if value != "" {
			w.Details[fieldDetails[i]] = value
		}
	}
	w.Details[wire.DetailExecuted] = e.Executed.String()
	return w
}

// codeOf returns the code of w, or Failed if it overflows int.
func codeOf(w *wire.Error) Code {
	if code := Code(w.Code); wire.Code(code) == w.Code {
		return code
	}
	return Failed
}

// FromPeer converts a *wire.Error, as returned by package rpc, and returns other errors unchanged.
func FromPeer(err error) error {
	if w, ok := err.(*wire.Error); ok { //nolint:errorlint // a wrapped wire.Error is only a cause
		return FromWire(w)
	}
	return err
}

// ContextWireError adapts [FromContext] for package rpc.
func ContextWireError(ctx context.Context, executed string) *wire.Error {
	return FromContext(ctx, parseExecuted(executed)).ToWire()
}

// FromWire converts an error received from a peer.
func FromWire(w *wire.Error) *Error {
	e := Decode(w)
	return &e
}

// Decode is like FromWire, but returns a value to save an allocation.
func Decode(w *wire.Error) Error {
	e := Error{Code: codeOf(w), Message: w.Message, Details: maps.Clone(w.Details), Cause: w.Cause}
	e.Command, _ = e.Details[wire.DetailCommand].(string)
	e.Function, _ = e.Details[wire.DetailFunction].(string)
	e.Node, _ = e.Details[wire.DetailNode].(string)
	e.Executed = parseExecuted(e.Details[wire.DetailExecuted])
	for _, key := range fieldDetails {
		delete(e.Details, key)
	}
	if len(e.Details) == 0 {
		e.Details = nil
	}
	return e
}
