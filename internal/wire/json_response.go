package wire

import (
	"math"
	"strconv"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// AppendResponse appends r as a JSON message. If a result cannot be converted to JSON or
// the message exceeds limit bytes (0 means unlimited), it returns an *rpcerr.Error and a slice
// that is only good for reuse as a buffer.
func AppendResponse(dst []byte, r *Response, limit int64) ([]byte, error) {
	return appendResponse(dst, r, limit, &attacher{})
}

// AppendAttachedResponse is like [AppendResponse], but attaches the results that are in CBOR. rest is as in [WorkerCall].
func AppendAttachedResponse(dst []byte, r *Response, limit int64, rest *[][]byte) ([]byte, error) {
	return appendResponse(dst, r, limit, &attacher{enabled: true, rest: rest})
}

func appendResponse(dst []byte, r *Response, limit int64, attached *attacher) ([]byte, error) {
	b := limitedWriter{buf: dst, start: len(dst), limit: limit}
	b.literal(`{"role":"rpc-response","u":`)
	b.string(r.U)
	if r.Error != nil {
		b.literal(`,"r":null,"error":`)
		b.buf = appendError(b.buf, r.Error)
		b.literal("}")
		if b.err != nil && r.Error.Details[rpcerr.DetailRepeats] != nil {
			return appendResponse(dst, &Response{U: r.U, Error: r.Error.WithoutRepeats()}, limit, attached)
		}
		return b.buf, b.err
	}
	b.literal(`,"r":{`)
	for i := range r.Results {
		b.member(i, r.Results[i].Name, r.Results[i].Value, attached)
	}
	b.literal(`},"error":null`)
	if r.Streamed {
		b.literal(`,"items":`)
		b.encode(r.Items)
	}
	if r.Intermediate != nil {
		b.levels(r.Intermediate)
	}
	if r.Summary != nil {
		b.literal(`,"execution_summary":`)
		b.encode(r.Summary)
	}
	if len(r.LeftOut) > 0 {
		b.leftOut(r.LeftOut)
	}
	if len(r.Shards) > 0 {
		b.shards(r.Shards)
	}
	b.literal("}")
	if b.err != nil {
		return b.buf, b.err
	}
	dst, fits := attached.finish(b.buf, b.start, limit)
	if !fits {
		return dst, responseTooLarge(limit)
	}
	return dst, nil
}

// leftOut appends the "left_out" field of a response.
func (b *limitedWriter) leftOut(list []LeftOut) {
	b.literal(`,"left_out":[`)
	for i := range list {
		if i > 0 {
			b.literal(",")
		}
		b.literal(`{"name":`)
		b.string(list[i].Name)
		if list[i].Loc != "" {
			b.literal(`,"loc":`)
			b.string(list[i].Loc)
		}
		b.literal(`,"error":`)
		if b.err != nil {
			return
		}
		b.buf = appendError(b.buf, list[i].Error)
		b.literal("}")
	}
	b.literal("]")
}

// shards appends the "shards" field of a response.
func (b *limitedWriter) shards(list []Shards) {
	b.literal(`,"shards":{`)
	for i, s := range list {
		if i > 0 {
			b.literal(",")
		}
		b.string(s.Name)
		b.literal(":[")
		for k, loc := range s.Locs {
			if k > 0 {
				b.literal(",")
			}
			b.string(loc)
		}
		b.literal("]")
	}
	b.literal("}")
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

// AppendEvent appends an "rpc-event" message for request u. If a time is NaN or infinite,
// it returns an *rpcerr.Error and a slice that is only good for reuse as a buffer.
func AppendEvent(dst []byte, u string, e *Event) ([]byte, error) {
	if sum := e.AtMS + e.DurationMS; math.IsNaN(sum) || math.IsInf(sum, 0) {
		return dst, errorf(rpcerr.Internal, "cannot encode event as JSON: a time is not a finite number").WithCommand(e.Name)
	}
	dst = appendString(append(dst, `{"role":"rpc-event","u":`...), u)
	dst = appendString(append(dst, `,"name":`...), e.Name)
	dst = appendString(append(dst, `,"fun":`...), e.Function)
	dst = appendString(append(dst, `,"what":`...), e.What)
	if e.Node != "" {
		dst = appendString(append(dst, `,"node":`...), e.Node)
	}
	dst = appendFloat(append(dst, `,"t_ms":`...), e.AtMS)
	if e.What != EventStarted {
		dst = appendFloat(append(dst, `,"duration_ms":`...), e.DurationMS)
	}
	if e.What == EventFinished {
		dst = strconv.AppendInt(append(dst, `,"bytes":`...), e.Bytes, 10)
	}
	if e.Error != nil {
		dst = appendError(append(dst, `,"error":`...), e.Error)
	}
	return append(dst, '}'), nil
}
