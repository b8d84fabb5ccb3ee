package wire

import (
	"errors"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// The append functions build JSON messages and copy encoded values verbatim. encoding/json
// would reformat every raw value.

func appendString(dst []byte, s string) []byte {
	for i := range len(s) {
		if c := s[i]; c < ' ' || c == '"' || c == '\\' || c >= utf8.RuneSelf {
			// Any string can be encoded: invalid UTF-8 becomes U+FFFD.
			dst, _ = codec.JSON{}.Append(dst, s)
			return dst
		}
	}
	// Most names and IDs need no escaping, and converting s to an interface would allocate.
	dst = append(dst, '"')
	dst = append(dst, s...)
	return append(dst, '"')
}

func appendStrings(dst []byte, list []string) []byte {
	dst = append(dst, '[')
	for i, s := range list {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendString(dst, s)
	}
	return append(dst, ']')
}

// appendFloat appends the shortest decimal that round-trips to f, which must be finite.
func appendFloat(dst []byte, f float64) []byte {
	return strconv.AppendFloat(dst, f, 'f', -1, 64)
}

func appendHeaders(dst []byte, headers map[string]string) []byte {
	dst = append(dst, '{')
	for i, key := range sortedKeys(headers) {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(appendString(dst, key), ':')
		dst = appendString(dst, headers[key])
	}
	return append(dst, '}')
}

// sortedKeys returns the keys of m in order, which makes the encoding deterministic.
func sortedKeys[V any](m map[string]V) []string {
	return appendSortedKeys(make([]string, 0, len(m)), m)
}

// appendSortedKeys is like sortedKeys but reuses keys, which must be empty.
func appendSortedKeys[V any](keys []string, m map[string]V) []string {
	for key := range m {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return keys
}

// truncate shortens untrusted input so that an error quoting it stays small.
func truncate(s string) string {
	const maxLen = 128
	if len(s) <= maxLen {
		return s
	}
	end := maxLen
	for end > maxLen-utf8.UTFMax && !utf8.RuneStart(s[end]) {
		end--
	}
	return s[:end] + "…"
}

// limitedWriter builds a JSON message of limited size. It stops appending once the limit
// is reached or a value fails to encode. Accumulated intermediate results grow
// quadratically with the request, so checking the size afterwards would be too late.
type limitedWriter struct {
	buf   []byte
	start int   // offset of the message in buf
	limit int64 // 0 means unlimited
	err   error // the first error; always an *rpcerr.Error
}

// reserve reports whether n more bytes fit, and records an error if they do not.
func (b *limitedWriter) reserve(n int) bool {
	if b.err == nil && b.limit > 0 && int64(len(b.buf)-b.start+n) > b.limit {
		b.err = responseTooLarge(b.limit)
	}
	return b.err == nil
}

func responseTooLarge(limit int64) *rpcerr.Error {
	return limitError("message_bytes", limit,
		"response exceeds the message size limit of %d bytes; request fewer or smaller results", limit).AboutResult()
}

func (b *limitedWriter) literal(s string) {
	if b.reserve(len(s)) {
		b.buf = append(b.buf, s...)
	}
}

func (b *limitedWriter) bytes(p []byte) {
	if b.reserve(len(p)) {
		b.buf = append(b.buf, p...)
	}
}

func (b *limitedWriter) string(s string) {
	if b.reserve(len(s)) {
		b.buf = appendString(b.buf, s)
	}
}

// encode appends a number or one of this package's structs.
func (b *limitedWriter) encode(v any) {
	if b.err != nil {
		return
	}
	out, err := codec.JSON{}.Append(b.buf, v)
	if err != nil {
		b.err = errorf(rpcerr.Internal, "cannot encode execution report as JSON: %v", err)
		return
	}
	b.buf = out
}

// member appends the i-th member of an object of results. to may attach the value.
func (b *limitedWriter) member(i int, name string, v codec.Value, to *attacher) {
	if i > 0 {
		b.literal(",")
	}
	b.string(name)
	b.literal(":")
	if b.err != nil {
		return
	}
	var err error
	b.buf, err = to.appendValue(b.buf, v, position{"/r", name, -1}, bytesLeft(len(b.buf)-b.start, b.limit))
	switch {
	case errors.Is(err, ErrTooLarge):
		b.err = responseTooLarge(b.limit)
	case err != nil:
		b.err = errorf(rpcerr.Internal, "cannot encode result as JSON: %v", err).WithCommand(name)
	}
}

// levels appends the intermediate results. It accumulates them in encoded form so that
// each is encoded only once.
func (b *limitedWriter) levels(levels []Level) {
	var accumulated []byte // object members, without braces
	b.literal(`,"intermediate_results":[`)
	for i := range levels {
		if b.err != nil {
			return
		}
		l := &levels[i]
		if i > 0 {
			b.literal(",")
		}
		b.literal(`{"request_id":`)
		b.string(l.RequestID)
		b.literal(`,"level_index":`)
		b.encode(l.Index)
		b.literal(`,"level_results":{`)
		from := len(b.buf)
		for n, name := range sortedKeys(l.Results) {
			b.member(n, name, DescribeLease(l.Results[name]), new(attacher))
		}
		if len(accumulated) > 0 && len(b.buf) > from {
			accumulated = append(accumulated, ',')
		}
		accumulated = append(accumulated, b.buf[from:]...)
		b.literal(`},"accumulated_results":{`)
		b.bytes(accumulated)
		b.literal(`},"total_levels":`)
		b.encode(l.TotalLevels)
		b.literal(`,"completed_levels":`)
		b.encode(l.CompletedLevels)
		b.literal(`,"timestamp":`)
		b.encode(l.Timestamp)
		b.literal(`,"execution_time_ms":`)
		b.encode(l.ExecutionTimeMS)
		b.literal("}")
	}
	b.literal("]")
}

// BufferFor returns a pooled buffer that probably holds a JSON message with values of a total size.
func BufferFor(size int) []byte {
	const envelope = 512
	if size > bulk.SegmentSize { // the message is not recycled, and may be over its limit
		return nil
	}
	return bulk.Get(size + envelope)
}
