package codec

import (
	"reflect"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// A few Go types can be decoded only from what the JSON codec writes for them. A sender normally switches the whole value to
// JSON then, but a [cborext.Verbatim] value cannot switch. So the encoder writes only the affected part in its "JSON form":
// it encodes the part as JSON, and converts that text to CBOR. This file has the three cases.

// replaceUndecodableStruct handles a struct v that is decoded by its UnmarshalJSON method. dst[start:] is the usual CBOR of v.
// If the method rejects that but accepts the JSON form, the JSON form replaces it. For example, the method may require the
// quotes that the tag option "string" adds to a number.
func (e encoder) replaceUndecodableStruct(dst []byte, start int, s *source, v reflect.Value, depthLeft int) []byte {
	if !s.methods.DecodeCBOR.IsJSON() || e.tryDecode(dst[start:], s.typ) != nil {
		return dst
	}
	data, _, err := e.jsonForm(v, depthLeft)
	if err != nil || e.tryDecode(data, s.typ) == nil {
		return dst
	}
	return bulk.Append(dst[:start], data)
}

// appendJSONFormOrFail handles a struct v that inherits MarshalCBOR from an embedded field, and would lose its other fields.
// It appends the JSON form of v if that decodes to the same value. Otherwise it returns marshalErr, because an inherited
// UnmarshalCBOR method can accept the JSON form and still drop those fields.
func (e encoder) appendJSONFormOrFail(dst []byte, v reflect.Value, depthLeft int, marshalErr error) ([]byte, error) {
	data, text, err := e.jsonForm(v, depthLeft)
	roundTrips := err == nil && hasJSONForm(e.tryDecode(data, v.Type()), Raw(JSON{}, text))
	if !roundTrips {
		return dst, marshalErr
	}
	return bulk.Append(dst, data), nil
}

// jsonForm returns the JSON form of v, and the JSON text from which it was converted.
func (e encoder) jsonForm(v reflect.Value, depthLeft int) (data, text []byte, err error) {
	text, err = encoder{mode: verbatim}.value(nil, sourceOf(v.Type(), false), v, depthLeft, false)
	if err != nil {
		return nil, nil, err
	}
	data, err = e.verbatimJSON(nil, text)
	return data, text, err
}

// tryDecode decodes data into a new variable of type t. It returns a pointer to that, or nil if decoding fails.
func (e encoder) tryDecode(data []byte, t reflect.Type) any {
	defer func() { _ = recover() }() // an unmarshal method may panic on a zero receiver
	decoded := reflect.New(t).Interface()
	if e.codec().Decode(data, decoded) != nil {
		return nil
	}
	return decoded
}

// needsJSONKeys handles a map whose keys are integers with a MarshalJSON method. It reports whether that method has written a
// decimal such as 2.00. A receiver without the Go type would then get a float as a key, which JSON does not allow.
func needsJSONKeys(s *source, entries []mapEntry) bool {
	kind := kindForm(s.key.typ)
	isDecimal := func(entry mapEntry) bool { return strings.HasPrefix(entry.key, cborext.JSONNumberHead) }
	isInteger := kind == formInt || kind == formUint
	return isInteger && s.key.form == formJSON && slices.ContainsFunc(entries, isDecimal)
}

// withJSONKeys returns a copy of s, which describes a map type, that writes the keys as the strings that they are in JSON.
func withJSONKeys(s *source) *source {
	clone := *s
	clone.key = sourceOf(s.typ, false).key
	clone.textKeys = true
	return &clone
}
