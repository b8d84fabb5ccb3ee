package codec

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"unicode/utf8"

	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/jsontext"
)

// Value is one encoded value and the codec that it is encoded with. It is
// immutable, and several goroutines may use it at the same time. The zero Value is
// null, in JSON.
//
// A Value may stand in a field of a struct, in a slice or in a map. Decoding puts
// the encoded form of the part that stands there into the Value, and encoding
// writes it back. The bytes stay the same if the codec does, except that JSON loses
// its white space within a struct. Otherwise the Value is transcoded.
type Value struct {
	codec Codec // nil: the zero Value
	data  []byte
}

// null is the encoding of the zero Value. Its capacity is its length, so an append
// makes a copy.
var null = []byte("null")[:4:4]

// Encode encodes v with c; nil means JSON. If v is a Value, Encode returns v.In(c).
func Encode(c Codec, v any) (Value, error) {
	if x, ok := v.(Value); ok {
		return x.In(c)
	}
	if c == nil {
		c = JSON{}
	}
	data, err := c.Append(nil, v)
	if err != nil {
		return Value{}, err
	}
	return Value{c, data}, nil
}

// Raw makes a Value of data, which must be one value encoded with c; nil means JSON.
// The Value keeps data, which must not change any more. Raw does not check data: if it
// is not exactly one value, every message or value that contains it is malformed.
func Raw(c Codec, data []byte) Value {
	if c == nil {
		c = JSON{}
	}
	return Value{c, data}
}

// Codec returns the codec that v is encoded with. It is JSON for the zero Value.
func (v Value) Codec() Codec {
	if v.codec == nil {
		return JSON{}
	}
	return v.codec
}

// Bytes returns the encoded value, which is "null" for the zero Value. The caller must
// not modify it.
func (v Value) Bytes() []byte {
	if v.codec == nil {
		return null
	}
	return v.data
}

// IsNull reports whether v is null, which decodes into a nil any.
func (v Value) IsNull() bool {
	switch v.codec.(type) {
	case nil:
		return true
	case JSON:
		i := jsontext.SkipSpace(v.data, 0)
		end := jsontext.SkipWord(v.data, i, "null")
		return end >= 0 && jsontext.SkipSpace(v.data, end) == len(v.data)
	case CBOR:
		return len(v.data) == 1 && isCBORNull(v.data[0])
	}
	x, err := v.Any()
	return err == nil && x == nil
}

// Decode decodes v with its codec into the variable that dst points to. If dst is a
// *Value, the variable becomes v itself, without a copy.
func (v Value) Decode(dst any) error {
	if p, ok := dst.(*Value); ok && p != nil {
		*p = v
		return nil
	}
	return v.Codec().Decode(v.Bytes(), dst)
}

// DecodeArgument is Decode for a value that a function is called with. It also refuses
// what would leave the variable without a value that was sent: null for a type that can't
// be nil and does not read null itself, and an object of which no key is a field of the
// struct that it is decoded into. An empty object fits every struct, and null in a field
// means that the field was left out.
func (v Value) DecodeArgument(dst any) error {
	if p, ok := dst.(*Value); ok && p != nil {
		*p = v
		return nil
	}
	if v.IsNull() {
		if err := refuseNull(v, dst); err != nil {
			return err
		}
	}
	return v.decode(dst, needArgument)
}

// DecodeResult is Decode for a value that a function returned. It also refuses an object of
// which no key is a field of the struct that it is decoded into, unless omitempty or omitzero
// say of all fields of the struct that they may be missing. null leaves the variable as it
// is, because a function without a result returns null.
func (v Value) DecodeResult(dst any) error {
	if p, ok := dst.(*Value); ok && p != nil {
		*p = v
		return nil
	}
	return v.decode(dst, needResult)
}

func (v Value) decode(dst any, need need) error {
	switch c := v.Codec().(type) {
	case JSON:
		return c.decode(v.Bytes(), dst, need)
	case CBOR:
		return c.decode(v.Bytes(), dst, need)
	default:
		return c.Decode(v.Bytes(), dst)
	}
}

// refuseText returns an error if a string of data, which is JSON, would change. A json.RawMessage has
// the string as it was sent.
func refuseText(data []byte, dst any) error {
	broken := jsontext.InvalidUnicode(data)
	if broken == "" {
		return nil
	}
	if _, ok := dst.(*json.RawMessage); ok {
		return nil
	}
	return &misfit{says: "has a string with " + broken}
}

// refuseNull returns an error if dst points to a variable that null leaves without a
// value.
func refuseNull(v Value, dst any) error {
	p := reflect.ValueOf(dst)
	if p.Kind() != reflect.Pointer || p.IsNil() {
		return nil // Decode says so
	}
	_, isCBOR := v.Codec().(CBOR)
	if t := targetsOf(isCBOR).of(p.Type().Elem()); !t.null {
		return &misfit{typ: t.typ, kind: "null", got: "null", want: wants(t)}
	}
	return nil
}

// Any decodes v into an any; the package documentation lists the types.
func (v Value) Any() (any, error) {
	var x any
	if err := v.Decode(&x); err != nil {
		return nil, err
	}
	return x, nil
}

// In returns v encoded with c; nil means JSON. If v's codec has the same name as c,
// In returns v itself. Otherwise it decodes v and encodes it again, which fails if c
// cannot express the value, such as NaN in JSON, or a number in JSON that a float64 would
// round; see [ErrInexact].
func (v Value) In(c Codec) (Value, error) {
	if c == nil {
		c = JSON{}
	}
	from := v.Codec()
	if from.Name() == c.Name() {
		return v, nil
	}
	x, err := v.tree(c)
	if err != nil {
		return Value{}, fmt.Errorf("transcode %s to %s: %w", from.Name(), c.Name(), err)
	}
	data, err := c.Append(nil, x)
	if err != nil {
		return Value{}, fmt.Errorf("transcode %s to %s: %w", from.Name(), c.Name(), err)
	}
	return Value{c, data}, nil
}

// tree decodes v for another codec: numbers must not change.
func (v Value) tree(to Codec) (any, error) {
	switch v.Codec().(type) {
	case JSON:
		if broken := jsontext.InvalidUnicode(v.data); broken != "" {
			return nil, errors.New("a string has " + broken)
		}
		p := jsonParser{data: v.Bytes(), exact: true}
		if x, ok, err := p.whole(); ok || err != nil {
			return x, err
		}
	case CBOR:
		if _, ok := to.(JSON); ok && checkCBOR(v.Bytes(), MaxDepth) == nil {
			p := cborParser{data: v.Bytes(), single: true}
			return p.whole()
		}
	}
	return v.Any()
}

// Get returns the value at path within v, which shares the bytes of v. [Walker.Find]
// says what a path is. Get returns false if there is no value at path, or if v is
// malformed. If v's codec is no [Walker], Get transcodes v, and the result is in
// CBOR.
func (v Value) Get(path ...string) (Value, bool) {
	w, ok := v.Codec().(Walker)
	if !ok {
		if len(path) == 0 {
			return v, true
		}
		in, err := v.In(CBOR{})
		if err != nil {
			return Value{}, false
		}
		v, w = in, CBOR{}
	}
	data := v.Bytes()
	start, end, ok := w.Find(data, path...)
	if !ok {
		return Value{}, false
	}
	return Value{v.Codec(), data[start:end:end]}, true
}

// String returns v as JSON, for logs. It cuts the text at 256 bytes and adds "…". If
// v is large or can't be written in JSON, String returns a description instead. To
// get the encoded value, use Bytes.
func (v Value) String() string {
	const (
		shown     = 256
		transcode = 64 << 10 // more work than a log line is worth
	)
	data := v.Bytes()
	if name := v.Codec().Name(); name != (JSON{}).Name() {
		described := fmt.Sprintf("(%d bytes of %s)", len(data), name)
		if len(data) > transcode {
			return described
		}
		in, err := v.In(JSON{})
		if err != nil {
			return described
		}
		data = in.data
	}
	if len(data) <= shown {
		return string(data)
	}
	end := shown
	for end > shown-utf8.UTFMax && !utf8.RuneStart(data[end]) {
		end--
	}
	return string(data[:end]) + "…"
}

// MarshalJSON implements [encoding/json.Marshaler].
func (v Value) MarshalJSON() ([]byte, error) {
	in, err := v.In(JSON{})
	return in.Bytes(), err
}

// UnmarshalJSON implements [encoding/json.Unmarshaler]. It copies data.
func (v *Value) UnmarshalJSON(data []byte) error { return v.set(JSON{}, data) }

// MarshalCBOR implements fxamacker/cbor's Marshaler.
func (v Value) MarshalCBOR() ([]byte, error) {
	in, err := v.In(CBOR{})
	return in.Bytes(), err
}

// UnmarshalCBOR implements fxamacker/cbor's Unmarshaler. It copies data.
func (v *Value) UnmarshalCBOR(data []byte) error { return v.set(CBOR{}, data) }

func (v *Value) set(c Codec, data []byte) error {
	if v == nil {
		return errors.New("unmarshal into a nil *Value")
	}
	*v = Value{c, bulk.Clone(data)}
	return nil
}
