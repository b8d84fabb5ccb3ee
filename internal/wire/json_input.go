package wire

import (
	"errors"
	"strconv"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/cborhead"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// Roles of the messages of an input stream. They are the same between a caller and its node, and between a node and
// its worker.
const (
	RolePull     = "pull"      // an [InputPull]
	RoleInput    = "input"     // an item
	RoleInputEnd = "input-end" // an [InputEnd]
)

// placeInput replaces the null at position in the arguments of command i with an input stream.
func (r *Request) placeInput(i, position int) *rpcerr.Error {
	switch c := &r.Commands[i]; {
	case r.Refs != refsStrict:
		return errorf(rpcerr.InvalidRequest, `field "cmds[%d].input" needs "refs":"strict" in the request`, i)
	case len(r.Commands) > 1:
		return errorf(rpcerr.InvalidRequest, "a request with an input stream must have exactly one command; in a call graph, pass a list")
	case position < 0 || position >= len(c.Args) || !replaceNull(&c.Args[position], new(Input).Value()):
		return errorf(rpcerr.InvalidRequest, `field "cmds[%d].input" is %d; it must be the index of a null in "args"`, i, position)
	}
	return nil
}

// appendInputPosition appends the field "input" if there is an input stream among args.
func appendInputPosition(dst []byte, args []codec.Value) []byte {
	position := InputPosition(args)
	if position < 0 {
		return dst
	}
	return strconv.AppendInt(append(dst, `,"input":`...), int64(position), 10)
}

// InputPull grants the input stream of call U more credit. 0 says that the function is waiting.
type InputPull struct {
	U     string `json:"u"`
	Bytes int64  `json:"bytes"`
}

func (p *InputPull) check(b *fieldChecker) {
	b.requestID(p.U)
	b.between("bytes", p.Bytes, 0, maxWindowBytes)
}

// DecodeInputPull decodes and validates a "pull" message. Errors are of type *rpcerr.Error.
func DecodeInputPull(data []byte) (*InputPull, error) { return decodeAndValidate[InputPull](data) }

// AppendInputPull appends p as a "pull" message.
func AppendInputPull(dst []byte, p InputPull) []byte {
	dst = appendString(append(dst, `{"role":"pull","u":`...), p.U)
	return append(strconv.AppendInt(append(dst, `,"bytes":`...), p.Bytes, 10), '}')
}

// InputEnd completes the input stream of call U.
type InputEnd struct {
	U     string `json:"u"`
	Items int64  `json:"items"`
}

// DecodeInputEnd decodes and validates an "input-end" message. Errors are of type *rpcerr.Error.
func DecodeInputEnd(data []byte) (*InputEnd, error) {
	end := &InputEnd{Items: -1}
	if err := decode(data, end); err != nil {
		return nil, err
	}
	if err := checkID(end.U); err != nil {
		return nil, err
	}
	if end.Items < 0 {
		return nil, errorf(rpcerr.InvalidRequest, `field "items" must be the number of items in the stream`)
	}
	return end, nil
}

// AppendInputEnd appends end as an "input-end" message.
func AppendInputEnd(dst []byte, end InputEnd) []byte {
	dst = appendString(append(dst, `{"role":"input-end","u":`...), end.U)
	return append(strconv.AppendInt(append(dst, `,"items":`...), end.Items, 10), '}')
}

// DecodeInputMessage returns the item of an "input" message. It may alias data, which must not be modified
// afterwards. Errors are of type *rpcerr.Error.
func DecodeInputMessage(data []byte) (codec.Value, error) { return new(jsonReader).inputMessage(data) }

// DecodeAttachedInputMessage is like [DecodeInputMessage] for a link with [AttachmentSubprotocol].
func DecodeAttachedInputMessage(data []byte) (codec.Value, error) {
	d := jsonReader{attachable: true}
	return d.inputMessage(data)
}

func (d *jsonReader) inputMessage(data []byte) (item codec.Value, err error) {
	if err := d.split(data); err != nil {
		return item, err
	}
	present := false // not the same as null: a sender that omits undefined fields has lost a value
	err = d.message(nil, func(key []byte, v codec.Value) {
		if string(key) == "item" {
			item = v
			present = true
		}
	})
	switch {
	case err != nil:
	case !present:
		err = errorf(rpcerr.InvalidRequest, "field %q is missing", "item")
	default:
		err = d.attach(func(pointer string, v codec.Value) bool { return pointer == "/item" && replaceNull(&item, v) })
	}
	return item, err
}

// InputMessage is an item of the input stream of call U.
type InputMessage struct {
	U        string
	Item     codec.Value
	MaxBytes int64 // maximum message size; 0 means unlimited
	Attach   bool  // attach an item that is in CBOR, instead of converting it
}

// AppendInputMessage appends m as an "input" message. If the item cannot be converted to JSON or the message exceeds
// m.MaxBytes, it returns an *rpcerr.Error and a slice that is only good for reuse as a buffer.
func AppendInputMessage(dst []byte, m *InputMessage) ([]byte, error) {
	start := len(dst)
	dst = appendString(append(dst, `{"role":"input","u":`...), m.U)
	dst, err := finishWithItem(dst, start, m.Item, m.Attach, m.MaxBytes)
	switch {
	case errors.Is(err, ErrTooLarge):
		return dst, itemTooLarge(m.MaxBytes)
	case err != nil:
		return dst, errorf(rpcerr.InvalidArgument, "cannot encode it as JSON for a worker: %v", err)
	}
	return dst, nil
}

// IsByteString reports whether v is a CBOR byte string.
func IsByteString(v codec.Value) bool { return hasMajorType(v, cborhead.Bytes) }

// IsCBORText reports whether v is a CBOR text string. In a stream of bytes that is a mistake, such as a Go caller's
// iterator of strings, and must not be decoded as base64.
func IsCBORText(v codec.Value) bool { return hasMajorType(v, cborhead.Text) }

func hasMajorType(v codec.Value, major byte) bool {
	return IsCBORBased(v.Codec()) && cborhead.Is(v.Bytes(), major)
}
