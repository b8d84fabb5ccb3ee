package codec

import (
	"reflect"
	"slices"
	"strings"

	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// A few Go types travel only in JSON. In a verbatim value, which cannot switch to JSON, such a part is written as if its type
// had a MarshalJSON method.

// replaceUnreadable replaces dst[start:], the fields of the struct v, with its JSON form if its UnmarshalJSON method accepts only
// that. The method may need the quotes of the option "string", for example.
func (e encoder) replaceUnreadable(dst []byte, start int, s *source, v reflect.Value, depthLeft int) []byte {
	if !s.methods.DecodeCBOR.IsJSON() || e.tryDecode(dst[start:], s.typ) != nil {
		return dst
	}
	item, _, err := e.jsonForm(v, depthLeft)
	if err != nil || e.tryDecode(item, s.typ) == nil {
		return dst
	}
	return bulk.Append(dst[:start], item)
}

// replaceInherited appends the JSON form of v, whose MarshalCBOR method belongs to an embedded type and has failed with cause.
// It returns cause if the UnmarshalCBOR method of that type would accept the JSON form, and so drop fields too.
func (e encoder) replaceInherited(dst []byte, v reflect.Value, depthLeft int, cause error) ([]byte, error) {
	item, text, err := e.jsonForm(v, depthLeft)
	if err != nil || !hasJSONForm(e.tryDecode(item, v.Type()), Raw(JSON{}, text)) {
		return dst, cause
	}
	return bulk.Append(dst, item), nil
}

// jsonForm returns v in JSON as text, and that text in CBOR as item.
func (e encoder) jsonForm(v reflect.Value, depthLeft int) (item, text []byte, err error) {
	text, err = encoder{verbatim: true}.value(nil, sourceOf(v.Type(), false), v, depthLeft, false)
	if err != nil {
		return nil, nil, err
	}
	item, err = e.verbatimJSON(nil, text)
	return item, text, err
}

// tryDecode decodes item into a new variable of type t. It returns a pointer to that, or nil if decoding fails.
func (e encoder) tryDecode(item []byte, t reflect.Type) any {
	defer func() { _ = recover() }() // a method may not expect a zero receiver
	decoded := reflect.New(t).Interface()
	if e.codec().Decode(item, decoded) != nil {
		return nil
	}
	return decoded
}

// needsJSONKeys reports whether the JSON method of a map's integer keys has written a decimal such as 2.00. A receiver without
// the type would get a float as a key, which JSON does not allow.
func needsJSONKeys(s *source, entries []mapEntry) bool {
	kind := kindForm(s.key.typ)
	isDecimal := func(entry mapEntry) bool { return strings.HasPrefix(entry.key, cborext.JSONNumberHead) }
	return s.key.form == formJSON && (kind == formInt || kind == formUint) && slices.ContainsFunc(entries, isDecimal)
}

// withJSONKeys returns a copy of the source of a map, with the keys that the map has in JSON.
func withJSONKeys(s *source) *source {
	changed := *s
	changed.key = sourceOf(s.typ, false).key
	changed.textKeys = true
	return &changed
}
