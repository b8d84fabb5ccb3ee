package gofunc

import (
	"reflect"
	"sync"

	"github.com/fxamacker/cbor/v2"

	"github.com/mpreg/mpreg/codec"
)

// EncodeArgument encodes what a function is called with. It refuses a value that would
// arrive as another: a struct of which no field can be sent, wherever it stands, and text
// that JSON would change because it is not UTF-8. A Value that every node can read stays as it is,
// because in another codec it could arrive as another value: bytes as text, for example.
func EncodeArgument(c codec.Codec, arg any) (codec.Value, error) {
	_, v, err := AppendArgument(nil, c, arg)
	return v, err
}

// AppendArgument is EncodeArgument for a caller that has memory. It appends the encoded argument
// to dst, and the Value shares the memory of the result, except where the argument is a Value or
// has to be sent in another codec: then dst stays as it is.
func AppendArgument(dst []byte, c codec.Codec, arg any) ([]byte, codec.Value, error) {
	return appendValue(dst, c, arg, asSent)
}

// EncodePart is EncodeArgument for the argument of a command, whose result may become part of
// another value. It leaves each json.Number within arg as the codec writes it: in CBOR that is
// text, which keeps all digits wherever it goes.
func EncodePart(c codec.Codec, arg any) (codec.Value, error) {
	_, v, err := appendValue(nil, c, arg, checked)
	return v, err
}

// appendValue appends arg. check looks at values that may arrive as others.
func appendValue(dst []byte, c codec.Codec, arg any, check func(codec.Value, error, any) (codec.Value, error)) ([]byte, codec.Value, error) {
	if arg, ok := arg.(codec.Value); ok {
		switch arg.Codec().(type) {
		case codec.JSON, codec.CBOR:
			return dst, arg, nil
		}
		v, err := codec.Encode(c, arg)
		v, err = checked(v, err, arg)
		return dst, v, err
	}
	var v codec.Value
	data, err := c.Append(dst, arg)
	if err == nil {
		v, dst = codec.Raw(c, data[len(dst):len(data):len(data)]), data
	}
	switch arg.(type) {
	case nil, bool, int, int64, float64:
		return dst, v, err
	}
	if err == nil && lossless(reflect.TypeOf(arg)) {
		return dst, v, checkText(v, arg)
	}
	v, err = check(v, err, arg)
	return dst, v, err
}

// asSent returns what codec.Encode has returned for x, or an error if x would arrive as another
// value.
func asSent(v codec.Value, err error, x any) (codec.Value, error) {
	if err == nil && x != nil && lossless(reflect.TypeOf(x)) {
		return v, checkText(v, x)
	}
	v, err = checked(v, err, x)
	if _, encoded := x.(codec.Value); encoded || err != nil {
		return v, err
	}
	return withNumbers(v, x), nil
}

// checked is asSent for a value in which numbers may be text.
func checked(v codec.Value, err error, x any) (codec.Value, error) {
	if err != nil {
		v, err = inJSON(x, err)
	}
	if _, encoded := x.(codec.Value); encoded || err != nil {
		return v, err
	}
	if err := checkText(v, x); err != nil {
		return codec.Value{}, err
	}
	return v, checkLoss(v, x)
}

// losslessTypes caches lossless: reflect.Type → bool.
var losslessTypes sync.Map

// lossless reports whether all values of type t arrive as they were sent, in both codecs, but for text
// that is not UTF-8. Their values need no search, and most types are such: basic types, lists and maps
// of them, and structs without a field that can't be sent.
func lossless(t reflect.Type) bool {
	if known, ok := losslessTypes.Load(t); ok {
		return known == true
	}
	is := isLossless(t, make(map[reflect.Type]bool))
	losslessTypes.Store(t, is)
	return is
}

func isLossless(t reflect.Type, seen map[reflect.Type]bool) bool {
	if seen[t] {
		return true
	}
	seen[t] = true
	if t == numberType || t == valueType || codec.HasOwnForm(t) || marshalsItself(t, toEncode) || marshalsItself(reflect.PointerTo(t), toEncode) ||
		reflect.PointerTo(t).Implements(reflect.TypeFor[cbor.Marshaler]()) {
		return false
	}
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return isLossless(t.Elem(), seen)
	case reflect.Map:
		return t.Key().Kind() == reflect.String && isLossless(t.Elem(), seen)
	case reflect.Struct:
		fields := codec.Fields(t)
		for _, f := range fields {
			if !isLossless(f.Type, seen) {
				return false
			}
		}
		return len(fields) > 0
	case reflect.Interface:
		return false
	default:
		return true
	}
}
