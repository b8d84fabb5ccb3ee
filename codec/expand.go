package codec

import (
	"encoding"
	"reflect"
	"slices"
	"strconv"

	"github.com/mpreg/mpreg/internal/jsontext"
)

// expander decomposes a value into parts that the library encodes correctly. The result is
// a tree for appendJSON or appendCBOR, with the same fields as the library would encode.
// Few values need this; see errExpand.
type expander struct {
	types  *typeSet
	inCBOR bool
}

var (
	jsonExpander = expander{types: &jsonEncoded}
	cborExpander = expander{types: &cborEncoded, inCBOR: true}
)

// object is a struct whose fields keep their order in JSON.
type object []member

type member struct {
	key   string
	value any
}

// value expands v, which may nest at most left levels.
func (x *expander) value(v reflect.Value, left int) (any, error) {
	info := x.types.of(v.Type())
	switch {
	case left <= 0:
		return nil, errCyclic
	case info.fieldlessError:
		if v.Kind() == reflect.Pointer && v.IsNil() {
			return nil, nil //nolint:nilnil // the value is null
		}
		err, _ := reflect.TypeAssert[error](v)
		return err.Error(), nil
	case info.custom != nil:
		return info.custom.tree(v)
	case info.special, !info.needsWalk:
		return x.leaf(v, info.special)
	}
	switch v.Kind() {
	case reflect.Interface, reflect.Pointer:
		if v.IsNil() {
			return nil, nil //nolint:nilnil // the value is null
		}
		if v.Kind() == reflect.Interface {
			return v.Elem().Interface(), nil // the dynamic type determines the encoding
		}
		return x.value(v.Elem(), left-1)
	case reflect.Slice, reflect.Array:
		if v.Kind() == reflect.Slice && v.IsNil() {
			return nil, nil //nolint:nilnil // the value is null
		}
		out := make([]any, v.Len())
		for i := range out {
			elem, err := x.value(v.Index(i), left-1)
			if err != nil {
				return nil, atIndex(err, i)
			}
			out[i] = elem
		}
		return out, nil
	case reflect.Map:
		return x.mapping(v, left)
	case reflect.Struct:
		return x.fields(v, left)
	}
	return x.leaf(v, false)
}

// leaf returns a part that the library encodes. A special part is encoded by its
// MarshalJSON or MarshalText method in both codecs.
func (x *expander) leaf(v reflect.Value, special bool) (any, error) {
	if x.inCBOR && !special {
		return v.Interface(), nil
	}
	text, err := appendStdJSON(nil, pointerTo(v).Interface())
	return Value{JSON{}, text}, err
}

func (x *expander) mapping(v reflect.Value, left int) (any, error) {
	if v.IsNil() {
		return nil, nil //nolint:nilnil // the value is null
	}
	out := make(map[any]any, v.Len())
	for entries := v.MapRange(); entries.Next(); {
		key, err := x.key(entries.Key())
		if err != nil {
			return nil, err
		}
		if out[key], err = x.value(entries.Value(), left-1); err != nil {
			text, _ := textKey(key)
			return nil, atKey(err, text)
		}
	}
	return textMap(out), nil
}

// key returns the key of a map as text, or as an integer.
func (x *expander) key(v reflect.Value) (any, error) {
	if v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	if v.Kind() == reflect.String && !x.inCBOR {
		return v.String(), nil
	}
	if v.Kind() != reflect.Pointer {
		if m, ok := reflect.TypeAssert[encoding.TextMarshaler](pointerTo(v)); ok {
			text, err := m.MarshalText()
			return string(text), err
		}
	}
	switch {
	case v.Kind() == reflect.String:
		return v.String(), nil
	case v.CanInt():
		return v.Int(), nil
	case v.CanUint():
		return v.Uint(), nil
	}
	return v.Interface(), nil
}

// fields returns the fields of a struct that are written.
func (x *expander) fields(v reflect.Value, left int) (any, error) {
	if x.inCBOR && writtenAsArray(v.Type()) {
		return x.list(v, left)
	}
	var out object
	numbered := false
	for _, f := range fieldsOf(v.Type(), x.inCBOR) {
		part, ok := writtenField(v, &f)
		if !ok {
			continue
		}
		value, err := x.value(part, left-1)
		if err != nil {
			return nil, atKey(err, f.Key)
		}
		if f.Quoted && !x.inCBOR {
			text, err := appendJSON(nil, value, left)
			if value = string(text); err != nil || string(text) == "null" {
				value = nil
			}
		}
		numbered = numbered || x.inCBOR && f.AsInt
		out = append(out, member{f.Key, value})
	}
	if numbered {
		return out.numbered(v.Type()), nil
	}
	return out, nil
}

// list returns the fields of a struct that the library writes as an array.
func (x *expander) list(v reflect.Value, left int) (any, error) {
	out := []any{}
	for _, f := range fieldsOf(v.Type(), true) {
		f.OmitEmpty, f.OmitZero = false, false
		part, ok := writtenField(v, &f)
		if !ok {
			out = append(out, nil)
			continue
		}
		value, err := x.value(part, left-1)
		if err != nil {
			return nil, atKey(err, f.Key)
		}
		out = append(out, value)
	}
	return out, nil
}

// numbered returns the fields as a map, with integer keys for those that have the
// "keyasint" option.
func (o object) numbered(t reflect.Type) map[any]any {
	asInt := make(map[string]bool)
	for _, f := range fieldsOf(t, true) {
		asInt[f.Key] = f.AsInt
	}
	out := make(map[any]any, len(o))
	for _, f := range o {
		if n, err := strconv.ParseInt(f.key, 10, 64); err == nil && asInt[f.key] {
			out[n] = f.value
		} else {
			out[f.key] = f.value
		}
	}
	return out
}

// writtenField returns field f of struct v. ok is false if the field is omitted.
func writtenField(v reflect.Value, f *Field) (part reflect.Value, ok bool) {
	v, ok = fieldAt(v, f.Index)
	return v, ok && (!f.OmitEmpty || !isEmpty(v)) && (!f.OmitZero || !isZero(v))
}

// isEmpty implements the "omitempty" rule.
func isEmpty(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Array, reflect.Map, reflect.Slice, reflect.String:
		return v.Len() == 0
	case reflect.Struct:
		return false
	}
	return v.IsZero()
}

// isZero implements the "omitzero" rule.
func isZero(v reflect.Value) bool {
	if v.Kind() == reflect.Pointer && v.IsNil() || v.Kind() == reflect.Interface && v.IsNil() {
		return true
	}
	for _, x := range []any{v.Interface(), pointerTo(v).Interface()} {
		if z, ok := x.(interface{ IsZero() bool }); ok {
			return z.IsZero()
		}
	}
	return v.IsZero()
}

func appendCBORMembers(dst []byte, o object, left int) ([]byte, error) {
	if left == 0 {
		return dst, errCyclic
	}
	slices.SortFunc(o, func(a, b member) int { return compareCBORText(a.key, b.key) })
	dst = appendHead(dst, cborMap, uint64(len(o)))
	for _, m := range o {
		var err error
		if dst, err = appendCBORString(dst, m.key); err == nil {
			dst, err = appendCBOR(dst, m.value, left-1)
		}
		if err != nil {
			return dst, atKey(err, m.key)
		}
	}
	return dst, nil
}

func appendJSONMembers(dst []byte, o object, left int) ([]byte, error) {
	if left == 0 {
		return dst, errCyclic
	}
	dst = append(dst, '{')
	for i, m := range o {
		if i > 0 {
			dst = append(dst, ',')
		}
		var err error
		if dst, err = appendJSON(append(jsontext.AppendQuoted(dst, m.key), ':'), m.value, left-1); err != nil {
			return dst, atKey(err, m.key)
		}
	}
	return append(dst, '}'), nil
}
