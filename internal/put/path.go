package put

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/generated"
	"github.com/mpreg/mpreg/internal/hook/protohook"
	"github.com/mpreg/mpreg/internal/marshaler"
	"github.com/mpreg/mpreg/internal/structfield"
	"github.com/mpreg/mpreg/internal/traits"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// checkField returns an error if path leads to a struct or message within x, and ends in a field that it lacks. Decoding
// would drop a value there.
func checkField(x any, path []string, form *generated.Form) error {
	v, rest := descend(reflect.ValueOf(x), path[:len(path)-1], form)
	rest = path[len(path)-1-len(rest):]
	switch {
	case v.Kind() != reflect.Struct:
		return nil
	case protohook.KindOf(v.Type()) == protohook.Adapted:
		return protohook.Messages().CheckField(marshaler.PointerTo(v).Interface(), rest)
	}
	fields := form.Fields(v.Type())
	hasOwnKeys := len(fields) == 0 && traits.EncodesItself(v.Type())
	if len(rest) > 1 || hasOwnKeys || slices.ContainsFunc(fields, func(f structfield.Field) bool { return f.Key == rest[0] }) {
		return nil
	}
	return fmt.Errorf("%s has no field with the JSON name %q", v.Type(), rest[0])
}

// openMessages returns v, the encoding of x, with the binary protobuf messages along path opened, so that a node can
// replace the value there.
func openMessages(v codec.Value, x any, path []string) (_ codec.Value, err error) {
	if !cborext.IsBinary(v.Codec()) {
		return v, nil
	}
	data := v.Bytes()
	for n := range path {
		start, end, ok := codec.CBOR{}.Find(data, path[:n]...)
		if !ok {
			break
		}
		item := data[start:end]
		if kind := cborext.MessageKindOf(item); kind != cborext.Message && kind != cborext.OpenMessage {
			continue
		}
		message, err := messageAt(x, path[:n], item)
		if err == nil {
			err = protohook.Messages().CheckField(message, path[n:])
		}
		if err == nil {
			item, err = protohook.Messages().Open(item, message, path[n:])
		}
		return codec.Raw(v.Codec(), slices.Concat(data[:start], item, data[end:])), err
	}
	return v, nil
}

// messageAt returns the message at path in x, which was encoded as item.
func messageAt(x any, path []string, item []byte) (any, error) {
	v, rest := descend(reflect.ValueOf(x), path, nil)
	if len(rest) == 0 && v.IsValid() && protohook.IsBinaryMessage(v.Type()) {
		return marshaler.PointerTo(v).Interface(), nil
	}
	return protohook.Messages().Resolve(item) // x has it in encoded form
}

// descend follows the keys of path through v as far as they exist, but not into a message. It returns the remaining keys.
func descend(v reflect.Value, path []string, form *generated.Form) (_ reflect.Value, rest []string) {
	for {
		v = indirect(v)
		if len(path) == 0 {
			return v, nil
		}
		inner := partOf(v, path[0], form)
		if !inner.IsValid() {
			return v, path
		}
		v = inner
		path = path[1:]
	}
}

// indirect returns what the pointers and interfaces at v lead to, or the zero Value if one is nil.
func indirect(v reflect.Value) reflect.Value {
	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	return v
}

// partOf returns the field or element of v that is encoded under key, or the zero Value.
func partOf(v reflect.Value, key string, form *generated.Form) reflect.Value {
	switch v.Kind() {
	case reflect.Slice, reflect.Array:
		if i, err := strconv.Atoi(key); err == nil && i >= 0 && i < v.Len() {
			return v.Index(i)
		}
	case reflect.Map:
		for entries := v.MapRange(); entries.Next(); {
			if keyText(entries.Key()) == key {
				return entries.Value()
			}
		}
	case reflect.Struct:
		if protohook.KindOf(v.Type()) == protohook.Adapted {
			break
		}
		for _, f := range form.Fields(v.Type()) {
			cborKey, _, _ := strings.Cut(f.Tag.Get("cbor"), ",")
			matchesInCBOR := cborKey != "" && cborKey == key
			if f.Key == key || matchesInCBOR {
				field, _ := v.FieldByIndexErr(f.Index) // zero behind a nil embedded pointer
				return field
			}
		}
	}
	return reflect.Value{}
}

// keyText returns a map key as a step of a path.
func keyText(key reflect.Value) string {
	if key.Kind() == reflect.Interface && !key.IsNil() {
		key = key.Elem()
	}
	if marshaler.Of(key.Type()).EncodeKey == marshaler.Text {
		text, _ := marshaler.MarshalText(key) // the map has been encoded
		return string(text)
	}
	switch {
	case key.Kind() == reflect.String:
		return key.String()
	case key.CanInt():
		return strconv.FormatInt(key.Int(), 10)
	case key.CanUint():
		return strconv.FormatUint(key.Uint(), 10)
	}
	return fmt.Sprint(key)
}
