package wire

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// WorkerCall is a call that a node sends to a worker.
type WorkerCall struct {
	U           string
	Function    string
	Args        []codec.Value
	Kwargs      map[string]codec.Value
	Locs        []string      // requested by the caller
	OfferLocs   []string      // the locs of the worker's offer
	Shard       string        // the shard of a fan-out over locs; also the last of Locs
	Timeout     time.Duration // remaining until the caller's deadline; 0 means none
	Traceparent string
	Headers     map[string]string
	Caller      *Caller // nil for an anonymous caller
	Sender      string  // the name of the calling node; may be empty, and is left out if it does not fit
	Window      int     // initial credit in stream items; 0 if not streaming
	WindowBytes int64   // initial credit in bytes; 0 unless the worker has an adaptive window
	MaxBytes    int64   // maximum message size; 0 means unlimited
	Attach      bool    // attach the arguments that are in CBOR, instead of converting them

	// Rest, if not nil, gets the parts of the message that follow the appended bytes. They refer to large arguments.
	Rest *[][]byte
}

// IsForGoOnly reports whether v is in the binary protobuf codec, which no worker has. Workers get such a value in CBOR.
func IsForGoOnly(v codec.Value) bool { return v.Codec().Name() == cborext.BinaryName }

// AppendWorkerCall appends c as an "internal-rpc" message. If an argument cannot be
// converted to JSON or the message exceeds c.MaxBytes, it returns nil and an *rpcerr.Error.
func AppendWorkerCall(dst []byte, c *WorkerCall) (_ []byte, err error) {
	start := len(dst)
	attached := attacher{enabled: c.Attach, rest: c.Rest}
	dst = appendString(append(dst, `{"role":"internal-rpc","u":`...), c.U)
	dst = appendString(append(dst, `,"command":`...), c.Function)
	dst = append(dst, `,"args":[`...)
	for i, arg := range c.Args {
		if i > 0 {
			dst = append(dst, ',')
		}
		if InputOf(arg) != nil {
			dst = append(dst, "null"...)
			continue
		}
		dst, err = attached.appendValue(dst, arg, position{"/args", "", i}, bytesLeft(len(dst)-start, c.MaxBytes))
		if err != nil {
			return nil, c.argumentError(fmt.Sprintf("args[%d]", i), err)
		}
	}
	dst = appendInputPosition(append(dst, ']'), c.Args)
	dst = append(dst, `,"kwargs":{`...)
	for i, key := range sortedKeys(c.Kwargs) {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(appendString(dst, key), ':')
		dst, err = attached.appendValue(dst, c.Kwargs[key], position{"/kwargs", key, -1}, bytesLeft(len(dst)-start, c.MaxBytes))
		if err != nil {
			return nil, c.argumentError(fmt.Sprintf("keyword %q", key), err)
		}
	}
	dst = append(dst, '}')
	message, fits := attached.finish(c.appendContext(dst, c.Sender), start, c.MaxBytes)
	if !fits { // the name of a node must not lower the size of the largest call
		message, fits = attached.finish(c.appendContext(dst, ""), start, c.MaxBytes)
	}
	if !fits {
		return nil, callTooLarge(c.MaxBytes)
	}
	return message, nil
}

// appendContext appends the fields after the arguments, and ends the message.
func (c *WorkerCall) appendContext(dst []byte, sender string) []byte {
	dst = appendStrings(append(dst, `,"results":{},"locs":`...), c.Locs)
	// Without the field, a worker selects by the call's locs. These may name a resource of the node, and so match
	// another registration than the one that was authorized.
	mayMatchAnother := c.OfferLocs != nil && len(c.Locs) > 0
	if len(c.OfferLocs) > 0 || mayMatchAnother {
		dst = appendStrings(append(dst, `,"offer_locs":`...), c.OfferLocs)
	}
	if c.Shard != "" {
		dst = appendString(append(dst, `,"shard":`...), c.Shard)
	}
	if c.Window > 0 {
		dst = strconv.AppendInt(append(dst, `,"stream":true,"window":`...), int64(c.Window), 10)
		dst = appendWindowBytes(dst, c.WindowBytes)
	}
	if c.Timeout > 0 {
		dst = appendTimeout(append(dst, timeoutKey...), c.Timeout)
	}
	if c.Traceparent != "" {
		dst = appendString(append(dst, `,"traceparent":`...), c.Traceparent)
	}
	if sender != "" {
		dst = appendString(append(dst, `,"sender":`...), sender)
	}
	if c.Caller != nil {
		dst = appendString(append(dst, `,"caller":{"name":`...), c.Caller.Name)
		dst = append(appendHeaders(append(dst, `,"claims":`...), c.Caller.Claims), '}')
	}
	return append(appendHeaders(append(dst, `,"headers":`...), c.Headers), '}')
}

const timeoutKey = `,"timeout_ms":`

// appendTimeout appends d in milliseconds. The number is positive, because 0 would mean no deadline.
func appendTimeout(dst []byte, d time.Duration) []byte {
	return appendFloat(dst, float64(max(d, time.Microsecond))/float64(time.Millisecond))
}

// SetWorkerCallTimeout shortens the timeout in a message from [AppendWorkerCall] that has one. The message keeps its
// length: the number is padded with spaces, or loses decimals.
func SetWorkerCallTimeout(message []byte, left time.Duration) {
	field := timeoutField(message)
	var buf [32]byte
	number := appendTimeout(buf[:0], left)
	number = bytes.TrimSuffix(number[:min(len(number), len(field))], []byte("."))
	if !bytes.ContainsAny(number, "123456789") {
		number[len(number)-1] = '1'
	}
	for i := copy(field, number); i < len(field); i++ {
		field[i] = ' '
	}
}

// timeoutField returns the digits of a call's timeout. The search starts at the end, because the arguments may contain
// anything. A header or a claim may have the same key, but its value is a string.
func timeoutField(message []byte) []byte {
	text := message
	if HasAttachments(message) {
		text = message[attachmentPrefix:][:binary.BigEndian.Uint32(message[1:])]
	}
	key := bytes.LastIndex(text, []byte(timeoutKey))
	for text[key+len(timeoutKey)] == '"' {
		key = bytes.LastIndex(text[:key], []byte(timeoutKey))
	}
	field := text[key+len(timeoutKey):]
	return field[:bytes.IndexByte(field, ',')]
}

// argumentError converts an error of appendJSON for the named argument.
func (c *WorkerCall) argumentError(name string, err error) *rpcerr.Error {
	if errors.Is(err, ErrTooLarge) {
		return callTooLarge(c.MaxBytes)
	}
	return errorf(rpcerr.InvalidArgument, "cannot encode %s as JSON for a worker: %v", name, err)
}

func callTooLarge(limit int64) *rpcerr.Error {
	return limitError("message_bytes", limit,
		"call exceeds the worker's message size limit of %d bytes; pass smaller arguments or split the call", limit)
}

// WorkerResponse is a worker's response to a call: either Value or Error. A stream
// consists of one response per item and a final one.
type WorkerResponse struct {
	U        string
	Value    codec.Value
	Error    *rpcerr.Error // Code is 0 if the worker sent none
	NotRun   bool          // the worker did not start the call; see Error
	Item     bool          // Value is a stream item, and more responses follow
	Streamed bool          // the stream ended after Items items
	Items    int64
}

// DecodeWorkerResponse decodes and validates an "internal-answer" message. A missing
// "answer" field means null, because some languages omit undefined fields. The response
// may alias data, which must not be modified afterwards. Errors are of type *rpcerr.Error.
func DecodeWorkerResponse(data []byte) (*WorkerResponse, error) {
	return new(jsonReader).workerResponse(data)
}

// optionalValue distinguishes an absent field from null.
type optionalValue struct {
	codec.Value
	present bool
}

// jsonWorkerResponse is an "internal-answer" message.
type jsonWorkerResponse struct {
	U            string
	Answer, Item optionalValue
	Items        *int64
	Error        *struct {
		Code    rpcerr.Code `json:"code"`
		Message string      `json:"message"`
		Details codec.Value `json:"details"`
	}
	Executed optionalValue // any type is accepted; only "no" is significant

	decoded WorkerResponse
}

func (in *jsonWorkerResponse) jsonField(key []byte) any {
	switch string(key) {
	case "u":
		return &in.U
	case "answer":
		return &in.Answer
	case "item":
		return &in.Item
	case "items":
		return &in.Items
	case "error":
		return &in.Error
	case "executed":
		return &in.Executed
	}
	return nil
}

func (d *jsonReader) workerResponse(data []byte) (*WorkerResponse, error) {
	if err := d.split(data); err != nil {
		return nil, err
	}
	in := new(jsonWorkerResponse)
	if err := d.message(in, func([]byte, codec.Value) {}); err != nil {
		return nil, err
	}
	r := &in.decoded
	r.U = in.U
	switch {
	case in.Error != nil:
		var details map[string]any
		if err := in.Error.Details.Decode(&details); err != nil {
			return nil, malformed(err, "error.details")
		}
		r.NotRun = string(in.Executed.Bytes()) == `"no"`
		r.Error = &rpcerr.Error{Code: in.Error.Code, Message: in.Error.Message}
		r.Error.SetWireDetails(details)
	case in.Answer.present:
		r.Value = in.Answer.Value
	case in.Item.present:
		r.Value = in.Item.Value
		r.Item = true
	case in.Items != nil:
		r.Streamed = true
		r.Items = *in.Items
	}
	if err := cmp.Or(checkID(r.U), d.attach(r.attach)); err != nil {
		return nil, err
	}
	return r, nil
}
