package wire

import (
	"errors"
	"math"
	"unicode/utf8"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/jsontext"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

func appendValue(dst []byte, v codec.Value) ([]byte, error) { return appendJSON(dst, v, math.MaxInt) }

// appendJSON appends v in JSON. It fails with [ErrTooLarge] if that takes more than limit bytes, and stops a conversion
// from CBOR as soon as it does.
func appendJSON(dst []byte, v codec.Value, limit int) ([]byte, error) {
	if IsCBORBased(v.Codec()) {
		out, err := codec.JSON{}.Append(dst, cborext.Limited{Data: v.Bytes(), MaxBytes: limit})
		return out, errors.Unwrap(err) // the outer error names the Go type
	}
	v, err := v.In(codec.JSON{})
	switch {
	case err != nil:
		return dst, err
	case len(v.Bytes()) > limit:
		return dst, ErrTooLarge
	}
	return bulk.Append(dst, v.Bytes()), nil
}

// Convert is like [codec.Value.In], with two differences. A conversion from JSON to CBOR is [Verbatim]. A conversion from
// CBOR to JSON, which can make a value twenty times as large, stops with [ErrTooLarge] once it exceeds limit bytes.
func Convert(v codec.Value, to codec.Codec, limit int) (codec.Value, error) {
	if _, fromJSON := v.Codec().(codec.JSON); fromJSON && IsCBORBased(to) {
		return Verbatim(to, v)
	}
	if _, toJSON := to.(codec.JSON); !toJSON || !IsCBORBased(v.Codec()) {
		return v.In(to)
	}
	text, err := appendJSON(nil, v, limit)
	if err != nil {
		return codec.Value{}, err
	}
	return codec.Raw(to, text), nil
}

// ErrTooLarge reports that a value exceeds its size limit.
var ErrTooLarge = cborext.ErrTooLarge

// ResultInJSON is [Convert] for a part of a response that has used some of its limit. what names v in errors, which
// are of type *rpcerr.Error.
func ResultInJSON(v codec.Value, what string, used int, limit int64) (codec.Value, error) {
	v, err := Convert(v, codec.JSON{}, bytesLeft(used, limit))
	switch {
	case errors.Is(err, ErrTooLarge):
		return codec.Value{}, responseTooLarge(limit).WithExecuted(rpcerr.ExecutedYes)
	case err != nil:
		return codec.Value{}, rpcerr.New(rpcerr.Internal, rpcerr.ExecutedYes, "cannot encode %s as JSON: %w", what, err)
	}
	return v, nil
}

// bytesLeft returns how many bytes may follow used ones in a message of at most limit (0 means unlimited).
func bytesLeft(used int, limit int64) int {
	if limit <= 0 {
		return math.MaxInt
	}
	return int(min(limit, math.MaxInt)) - used
}

var errInvalidJSON = errors.New("value is labeled as JSON but is not valid JSON")

// appendCheckedJSON is like appendJSON, but validates a value that already is JSON. Malformed bytes
// could inject fields into the enclosing message, and invalid UTF-8 in a text message
// would close the WebSocket.
func appendCheckedJSON(dst []byte, v codec.Value, limit int) ([]byte, error) {
	if v.Codec().Name() == (codec.JSON{}).Name() && !isJSON(v.Bytes()) {
		return dst, errInvalidJSON
	}
	return appendJSON(dst, v, limit)
}

func isJSON(data []byte) bool {
	end := jsontext.SkipValue(data, jsontext.SkipSpace(data, 0), codec.MaxDepth)
	return end >= 0 && jsontext.SkipSpace(data, end) == len(data) && utf8.Valid(data)
}
