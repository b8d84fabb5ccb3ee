// Package marshaler decides which of its own methods encode and decode a Go type.
//
// The codecs, the schemas and the checks of Register and Def must agree on that, or a value would be
// written in one form and read in another. So they all ask [Of], and look for no method themselves.
// The order of the methods is that of encoding/json in the running version of Go.
package marshaler

import (
	"encoding"
	"encoding/json"
	"reflect"

	"github.com/fxamacker/cbor/v2"

	"github.com/mpreg/mpreg/internal/typemap"
)

// A Method is a way in which a type encodes or decodes itself.
type Method uint8

const (
	None      Method = iota // The type's kind decides.
	Text                    // MarshalText or AppendText, and UnmarshalText
	JSON                    // MarshalJSON and UnmarshalJSON
	Delegated               // MarshalJSONTo and UnmarshalJSONFrom, which only encoding/json calls
	CBOR                    // MarshalCBOR and UnmarshalCBOR
)

// IsJSON reports whether the method writes or reads JSON of any form.
func (m Method) IsJSON() bool { return m == JSON || m == Delegated }

// Methods holds the decisions for one type. It is the zero value if the type has no such methods.
type Methods struct {
	// Encode and Decode apply to a value in JSON.
	Encode, Decode Method

	// EncodeCBOR and DecodeCBOR apply to a value in CBOR. Unless the type has CBOR methods, they are
	// the same as in JSON.
	EncodeCBOR, DecodeCBOR Method

	// EncodeKey and DecodeKey apply to a map key in JSON. They are Text or None, because
	// encoding/json ignores the JSON methods of a key.
	EncodeKey, DecodeKey Method

	// EncodeCBORKey applies to a map key in CBOR; see cborKeyMethod.
	EncodeCBORKey Method

	// MarshalsBinary and UnmarshalsBinary report whether the type has those methods. The codecs use
	// them only for a struct that has no other encoding.
	MarshalsBinary, UnmarshalsBinary bool
}

var cache typemap.Map[Methods]

// Of returns the methods of t. A method with a pointer receiver counts too, so that a value is encoded
// in the same way whether or not it is addressable. A pointer or an interface has methods only as a
// map key: as a value, it is encoded like what it holds.
func Of(t reflect.Type) Methods {
	m, ok := cache.Load(t)
	if !ok {
		m = decide(t)
		cache.Add(t, m)
	}
	return m
}

func decide(t reflect.Type) (m Methods) {
	// The codecs handle a Number themselves. It has methods only since Go 1.27, and programs must agree on it.
	if t == reflect.TypeFor[json.Number]() {
		return m
	}
	p := reflect.PointerTo(t)
	m.Encode = encodeMethod(p)
	m.Decode = decodeMethod(p)

	m.EncodeCBOR = m.Encode
	if has[cbor.Marshaler](p) {
		m.EncodeCBOR = CBOR
	}
	m.DecodeCBOR = m.Decode
	if has[cbor.Unmarshaler](p) {
		m.DecodeCBOR = CBOR
	}

	if t.Kind() != reflect.String && (writesText(t) || writesText(p)) {
		m.EncodeKey = Text
	}
	if has[encoding.TextUnmarshaler](p) {
		m.DecodeKey = Text
	}
	m.EncodeCBORKey = cborKeyMethod(t, m)

	m.MarshalsBinary = has[encoding.BinaryMarshaler](p)
	m.UnmarshalsBinary = has[encoding.BinaryUnmarshaler](p)
	return m
}

func encodeMethod(t reflect.Type) Method {
	switch {
	case hasMarshalJSONTo(t):
		return Delegated
	case has[json.Marshaler](t):
		return JSON
	case writesText(t):
		return Text
	}
	return None
}

func decodeMethod(t reflect.Type) Method {
	switch {
	case hasUnmarshalJSONFrom(t):
		return Delegated
	case has[json.Unmarshaler](t):
		return JSON
	case has[encoding.TextUnmarshaler](t):
		return Text
	}
	return None
}

// writesText reports whether t has a text form. AppendText counts only if the type can read that text
// again. Any other type is sent by its kind on Go 1.26, and must still arrive after an upgrade of Go.
func writesText(t reflect.Type) bool {
	return has[encoding.TextMarshaler](t) || (hasAppendText(t) && decodeMethod(t) != None)
}

// cborKeyMethod returns the method that writes a map key of type t in CBOR.
//
// A receiver reads such a key with UnmarshalText, or else as a plain string, or else like a value.
// A key must be written in the form that it reads, even where that differs from its form in JSON.
func cborKeyMethod(t reflect.Type, m Methods) Method {
	p := reflect.PointerTo(t)
	isInteger := reflect.Int <= t.Kind() && t.Kind() <= reflect.Uintptr
	switch {
	case writesText(p) && m.DecodeKey == Text:
		return Text
	case t.Kind() == reflect.String:
		return None
	case writesText(p) && m.EncodeCBOR != CBOR:
		return Text
	case isInteger && m.DecodeCBOR == None: // only the number could be read again
		return None
	case isInteger && m.EncodeCBOR == Delegated && !has[json.Marshaler](p): // the previous release sends the number
		return None
	}
	return m.EncodeCBOR
}

func has[Interface any](t reflect.Type) bool { return t.Implements(reflect.TypeFor[Interface]()) }
