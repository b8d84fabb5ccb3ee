package marshaler

import (
	"bytes"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
)

// MarshalJSON encodes v with m, which is JSON or Delegated. It does not validate the result.
func MarshalJSON(m Method, v reflect.Value) ([]byte, error) {
	if m == JSON {
		text, err := Receiver[json.Marshaler](v).MarshalJSON()
		if err != nil {
			return nil, &json.MarshalerError{Type: v.Type(), Err: err}
		}
		return text, nil
	}
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(PointerTo(v).Interface())
	return text.Bytes(), err
}

// UnmarshalJSON decodes text into the variable v with m, which is JSON or Delegated.
func UnmarshalJSON(m Method, text []byte, v reflect.Value) error {
	if m == JSON {
		return Receiver[json.Unmarshaler](v).UnmarshalJSON(text)
	}
	return json.Unmarshal(text, v.Addr().Interface())
}

// MarshalText encodes v, whose method is Text.
//
// If a type has both methods, they must write the same text. They differ in practice only if a struct declares
// MarshalText and inherits AppendText from an embedded type, such as time.Time. So MarshalText comes first.
func MarshalText(v reflect.Value) (text []byte, err error) {
	if m := Receiver[encoding.TextMarshaler](v); m != nil {
		text, err = m.MarshalText()
	} else {
		text, err = Receiver[encoding.TextAppender](v).AppendText(nil)
	}
	if err != nil {
		return nil, fmt.Errorf("error calling MarshalText for type %s: %w", v.Type(), err)
	}
	return text, nil
}

// Receiver returns v or a pointer to v as the interface I, or nil if neither implements it.
func Receiver[I any](v reflect.Value) I {
	if !v.CanAddr() {
		if x, ok := reflect.TypeAssert[I](v); ok {
			return x
		}
	}
	x, _ := reflect.TypeAssert[I](PointerTo(v))
	return x
}

// PointerTo returns a pointer to v, or to a copy if v is not addressable.
func PointerTo(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return v.Addr()
	}
	p := reflect.New(v.Type())
	p.Elem().Set(v)
	return p
}
