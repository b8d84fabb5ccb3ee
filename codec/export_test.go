package codec

import "reflect"

// The following functions bypass the fast path, so that tests can compare it with the general one.

// AppendGeneral encodes v, which must not be nil, with c.
func AppendGeneral(c Codec, v any) ([]byte, error) {
	if c == (CBOR{}) {
		return appendLibCBOR(nil, v, MaxDepth)
	}
	return appendJSONGeneral(nil, v, MaxDepth)
}

// DecodeGeneral decodes data with c, as an argument or leniently.
func DecodeGeneral(c Codec, data []byte, v any, argument bool) error {
	mode := modeLenient
	if argument {
		mode = modeArgument
	}
	if c == (CBOR{}) {
		return decodeCBOR(data, v, mode)
	}
	return decodeJSON(data, v, mode)
}

// StaysOnFastPath reports whether c encodes v and decodes the result without the general path.
func StaysOnFastPath(c Codec, v any) bool {
	p, src := fastTypeOf(reflect.TypeOf(v)), reflect.ValueOf(v)
	if p == nil {
		return false
	}
	dst := reflect.New(src.Type()).Elem()
	if c == (CBOR{}) {
		data, done, err := appendCBORFast(nil, src, MaxDepth)
		return done && err == nil && p.decodeCBOR(data, dst)
	}
	data, ok := p.appendJSON(nil, src, false)
	return ok && p.decodeJSON(data, dst)
}
