package wire

import (
	"maps"

	"github.com/mpreg/mpreg/codec"
)

// Headers are key-value pairs passed to the functions of a request.
type Headers map[string]string

// UnmarshalJSON decodes an object of strings. null decodes as "", because some clients
// send it for missing values. Errors are of type *Error.
func (h *Headers) UnmarshalJSON(data []byte) error {
	var in map[string]*string
	if err := (codec.JSON{}).Decode(data, &in); err != nil {
		return malformed(err, "headers")
	}
	if in == nil {
		return nil
	}
	*h = make(Headers, len(in))
	for name, value := range in {
		if value != nil {
			(*h)[name] = *value
		} else {
			(*h)[name] = ""
		}
	}
	return nil
}

// headerCache holds a previous request's headers and their encoding. Consecutive calls
// usually have the same headers and then share the map, so the headers of a decoded
// request must not be modified.
type earlierHeaders struct {
	written string // the TLVs or the JSON object
	parts   int    // 0 for JSON
	headers Headers
}

// maxCachedHeaders is the size in bytes of the largest encoding that is cached.
const keptHeaders = 1 << 10

// store caches a request's headers for the next request.
func (e *earlierHeaders) note(written []byte, parts int, headers Headers) {
	if len(written) <= keptHeaders {
		*e = earlierHeaders{string(written), parts, headers}
	}
}

// headers reads up to remaining consecutive header TLVs and returns how many it read.
func (d *frameReader) headers(r *Request, left int) int {
	before, start := &d.before.headers, d.rest
	if size := len(before.written); r.Headers == nil && 0 < before.parts && before.parts <= left &&
		size <= len(start) && string(start[:size]) == before.written {
		d.rest = start[size:]
		r.Headers = before.headers
		return before.parts
	}
	n, first := 0, r.Headers == nil
	for ; n < left && len(d.rest) > 0 && d.rest[0] == tagHeader; n++ {
		d.uv("tlvs")
		d.header(r, d.bytes("tlvs"), n == 0)
	}
	if first && n > 0 && d.err == nil {
		before.note(start[:len(start)-len(d.rest)], n, r.Headers)
	}
	return n
}

// header reads one header. If shared is set, r.Headers may be cached and is cloned first.
func (d *frameReader) header(r *Request, data []byte, shared bool) {
	in := frameReader{kind: d.kind, rest: data}
	key, value := in.str("headers"), in.str("headers")
	in.end()
	if in.err != nil {
		d.refuse(in.err)
		return
	}
	if _, again := r.Headers[key]; again {
		d.fail("headers", "has %q twice", clip(key))
		return
	}
	if r.Headers == nil {
		r.Headers = make(Headers)
	} else if shared {
		r.Headers = maps.Clone(r.Headers)
	}
	r.Headers[key] = value
}

// headers reads the headers of a JSON message.
func (q *quickReader) headers(i int, into *Headers) int {
	v, end := q.value(i, 1)
	if end < 0 {
		return -1
	}
	before := &q.before.headers
	if before.parts == 0 && before.written == string(v.Bytes()) {
		*into = before.headers
		return end
	}
	if v.Decode(into) != nil {
		return -1
	}
	before.note(v.Bytes(), 0, *into)
	return end
}
