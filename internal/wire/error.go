package wire

import (
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// errorf returns an error that leaves the execution status to the code that knows it.
func errorf(code rpcerr.Code, format string, args ...any) *rpcerr.Error {
	return rpcerr.New(code, rpcerr.ExecutedMaybe, format, args...)
}

// limitError returns a ResourceExhausted error with the limit's name and value.
func limitError(limit string, limitValue int64, format string, args ...any) *rpcerr.Error {
	return rpcerr.LimitError(limit, limitValue, rpcerr.ExecutedMaybe, format, args...)
}
