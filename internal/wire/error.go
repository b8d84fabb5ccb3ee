package wire

import (
	"errors"
	"fmt"
	"maps"
	"strconv"

	"github.com/mpreg/mpreg/codec"
)

// Code is a wire error code. Codes of 2000 and above are reserved for applications. It is
// 64 bits wide on all platforms, as on the wire.
type Code int64

// Protocol error codes. docs/reference/errors.md specifies when each is sent.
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

// Keys of Error.Details defined by the protocol.
const (
	DetailCommand  = "command"
	DetailFunction = "function"
	DetailNode     = "node"
	DetailHop      = "hop"
	DetailExecuted = "executed" // "no", "maybe" or "yes"; absent means "maybe"
	DetailLimit    = "limit"    // name of the exceeded limit
	DetailMax      = "max"      // value of the exceeded limit
	DetailPartial  = "partial"  // true if another command of the request may have run
	DetailPlace    = "place"    // argument path of a reference
)

// Error is the "error" object of a response. This package and package plan also return it
// for invalid input. Message and Details reach the caller verbatim, so they must not
// contain stack traces, file paths or other callers' data.
type Error struct {
	Code    Code
	Message string
	Details map[string]any
	Cause   error // underlying local error, if any; never sent
}

// Errorf returns an Error without details. The operand of a %w verb becomes its Cause.
func Errorf(code Code, format string, args ...any) *Error {
	err := fmt.Errorf(format, args...)
	return &Error{Code: code, Message: err.Error(), Cause: errors.Unwrap(err)}
}

// Failure is like Errorf but also records whether the function was executed: "no", "maybe"
// or "yes".
func Failure(code Code, executed, format string, args ...any) *Error {
	e := Errorf(code, format, args...)
	e.Details = map[string]any{DetailExecuted: executed}
	return e
}

// Unwrap returns e.Cause.
func (e *Error) Unwrap() error { return e.Cause }

// Error implements the error interface.
func (e *Error) Error() string { return fmt.Sprintf("%d: %s", e.Code, e.Message) }

// UnmarshalJSON decodes an error object. Numbers in its details get the Go types that
// package codec uses.
func (e *Error) UnmarshalJSON(data []byte) error {
	var in struct {
		Code    Code        `json:"code"`
		Message string      `json:"message"`
		Details codec.Value `json:"details"`
	}
	if err := (codec.JSON{}).Decode(data, &in); err != nil {
		return malformed(err, "error")
	}
	if in.Code == 0 {
		return Errorf(InvalidRequest, "field %q is missing", "error.code")
	}
	e.Code, e.Message, e.Details = in.Code, in.Message, nil
	if err := in.Details.Decode(&e.Details); err != nil {
		return malformed(err, "error.details")
	}
	return nil
}

// MarshalJSON encodes an error that is nested in another error's details. It never fails.
func (e *Error) MarshalJSON() ([]byte, error) { return appendError(nil, e), nil }

// appendError appends e as JSON. It drops unencodable details rather than lose the error.
func appendError(dst []byte, e *Error) []byte {
	dst = strconv.AppendInt(append(dst, `{"code":`...), int64(e.Code), 10)
	dst = appendString(append(dst, `,"message":`...), e.Message)
	if len(e.Details) == 0 {
		return append(dst, '}')
	}
	dst = append(dst, `,"details":{`...)
	first := true
	for _, key := range sortedKeys(e.Details) {
		detail, ok := encodeDetail(e.Details[key])
		if !ok {
			continue
		}
		if !first {
			dst = append(dst, ',')
		}
		first = false
		dst = append(append(appendString(dst, key), ':'), detail...)
	}
	return append(dst, "}}"...)
}

// encodeDetail encodes v as JSON and reports whether it succeeded. It recovers from panics
// in application-defined marshalers.
func encodeDetail(v any) (data []byte, ok bool) {
	defer func() {
		if recover() != nil {
			ok = false
		}
	}()
	data, err := codec.JSON{}.Append(nil, v)
	return data, err == nil && isJSON(data)
}

// With returns a copy of e with one more detail.
func (e *Error) With(key string, value any) *Error {
	c := *e
	c.Details = maps.Clone(e.Details)
	if c.Details == nil {
		c.Details = make(map[string]any, 1)
	}
	c.Details[key] = value
	return &c
}

// limitError returns a ResourceExhausted error with the limit's name and value.
func limitError(limit string, limitValue int64, format string, args ...any) *Error {
	return Errorf(ResourceExhausted, format, args...).
		With(DetailLimit, limit).With(DetailMax, limitValue)
}
