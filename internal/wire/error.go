package wire

import (
	"strconv"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// errorf returns an error that leaves the execution status to the code that knows it.
func errorf(code rpcerr.Code, format string, args ...any) *rpcerr.Error {
	return rpcerr.New(code, rpcerr.ExecutedMaybe, format, args...)
}

// DetailsSize returns the size in bytes of the JSON of an error that has only these details.
func DetailsSize(details map[string]any) int {
	return len(appendError(nil, &rpcerr.Error{Details: details, ExecutedOmitted: true}))
}

// appendError appends e as JSON. It drops unencodable details rather than lose the error.
func appendError(dst []byte, e *rpcerr.Error) []byte {
	dst = strconv.AppendInt(append(dst, `{"code":`...), int64(e.Code), 10)
	dst = appendString(append(dst, `,"message":`...), e.Message)
	details := e.WireDetails()
	if len(details) == 0 {
		return append(dst, '}')
	}
	dst = append(dst, `,"details":{`...)
	first := true
	for _, key := range sortedKeys(details) {
		detail, ok := encodeDetail(details[key])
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

// limitError returns a ResourceExhausted error with the limit's name and value.
func limitError(limit string, limitValue int64, format string, args ...any) *rpcerr.Error {
	return rpcerr.LimitError(limit, limitValue, rpcerr.ExecutedMaybe, format, args...)
}
