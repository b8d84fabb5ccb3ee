package wire

import "github.com/mpreg/mpreg/codec"

// limitedWriter builds a JSON message of limited size. It stops appending once the limit
// is reached or a value fails to encode. Accumulated intermediate results grow
// quadratically with the request, so checking the size afterwards would be too late.
type limitedWriter struct {
	buf   []byte
	start int   // offset of the message in buf
	limit int64 // 0 means unlimited
	err   error // the first error; always an *Error
}

// reserve reports whether n more bytes fit, and records an error if they do not.
func (b *limitedWriter) reserve(n int) bool {
	if b.err == nil && b.limit > 0 && int64(len(b.buf)-b.start+n) > b.limit {
		b.err = responseTooLarge(b.limit)
	}
	return b.err == nil
}

func responseTooLarge(limit int64) *Error {
	return limitError("message_bytes", limit,
		"the response is larger than the %d bytes that a message may have: ask for fewer or smaller results", limit)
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
		b.err = Errorf(Internal, "the report on the execution can't be sent as JSON: %v", err)
		return
	}
	b.buf = out
}

// member appends the i-th member of an object.
func (b *limitedWriter) member(i int, name string, v codec.Value) {
	if b.err != nil {
		return
	}
	v, err := checkedJSON(v)
	if err != nil {
		b.err = Errorf(Internal, "the result can't be sent as JSON: %v", err).With(DetailCommand, name)
		return
	}
	if i > 0 {
		b.literal(",")
	}
	b.string(name)
	b.literal(":")
	b.bytes(v.Bytes())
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
			b.member(n, name, reportValue(l.Results[name]))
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
