package gofunc

import (
	"fmt"
	"io"
	"reflect"
	"slices"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/generated"
	"github.com/mpreg/mpreg/internal/hook/protohook"
	"github.com/mpreg/mpreg/internal/marshaler"
	"github.com/mpreg/mpreg/internal/structfield"
	"github.com/mpreg/mpreg/internal/traits"
)

// checkType returns an error if t cannot be an argument or result, so that registration fails
// instead of the first call. optional is set for a parameter that may be omitted.
//
// Once the function is known to need a custom codec, it rejects only what no codec could carry.
func (f *Func) checkType(t reflect.Type, d direction, optional bool) error {
	c := typeChecker{direction: d, form: f.form, anyCodec: f.typeErr != nil, seen: make(map[reflect.Type]bool)}
	if d == toEncode && !c.anyCodec && isOpaqueReader(t) {
		return fmt.Errorf("unsupported type %s: the content of a reader is not sent; "+
			"return []byte, or stream the bytes as iter.Seq2[[]byte, error]", t)
	}
	return c.check(t, optional || d == toEncode)
}

// isOpaqueReader reports whether t is an [io.Reader] and nothing that a codec could send.
func isOpaqueReader(t reflect.Type) bool {
	if !t.Implements(reflect.TypeFor[io.Reader]()) {
		return false
	}
	if t.Kind() == reflect.Interface { // the values of an application's interface may be encodable
		return t.PkgPath() == "io" || t.PkgPath() == "io/fs"
	}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.Kind() == reflect.Struct && !traits.EncodesItself(t) && len(codec.Fields(t)) == 0
}

// typeChecker checks a type recursively.
type typeChecker struct {
	direction
	form     *generated.Form
	anyCodec bool
	seen     map[reflect.Type]bool
}

// check returns an error if t is unsupported. An optional value need not be decodable, because the
// function works without it.
func (c *typeChecker) check(t reflect.Type, optional bool) error {
	if c.anyCodec && isCodecSpecific(t) {
		return nil
	}
	if err := checkMessage(t, c.direction); err != nil {
		return err
	}
	if c.seen[t] || marshalsItself(c.form, t, c.direction) {
		return nil
	}
	c.seen[t] = true
	switch t.Kind() {
	case reflect.Func, reflect.Chan:
		return funcOrChanError(t, c.direction)
	case reflect.UnsafePointer, reflect.Complex64, reflect.Complex128, reflect.Uintptr:
		return fmt.Errorf("unsupported type %s", t)
	case reflect.Interface:
		if c.direction == toDecode && t.NumMethod() > 0 {
			return fmt.Errorf("cannot decode into interface %s; use a concrete type, any or mpreg.Value", t)
		}
	case reflect.Pointer:
		if isPointerCycle(t) {
			return fmt.Errorf("unsupported type %s: pointer cycle", t)
		}
		return c.check(t.Elem(), optional)
	case reflect.Slice, reflect.Array:
		return c.check(t.Elem(), optional)
	case reflect.Map:
		readable := c.direction == toDecode && isDecodableKey(t.Key())
		if !readable && !isEncodableKey(t.Key()) {
			return fmt.Errorf("unsupported type %s: map keys must be strings or integers", t)
		}
		if !optional && !readable {
			return fmt.Errorf("cannot decode %s: its key type implements MarshalText but not UnmarshalText", t)
		}
		return c.check(t.Elem(), optional)
	case reflect.Struct:
		fields := c.form.Fields(t)
		if !optional && t.NumField() > 0 && !protohook.IsMessage(t) &&
			!slices.ContainsFunc(fields, func(f structfield.Field) bool { return !f.ReadOnly }) {
			return fmt.Errorf("type %s has no decodable fields and would always arrive empty; export its fields or implement UnmarshalJSON", t)
		}
		for _, f := range fields {
			if err := c.check(f.Type, true); err != nil {
				return fmt.Errorf("field %s of %s: %w", f.Name, t, err)
			}
		}
	}
	return nil
}

// isCodecSpecific reports whether it depends on the codec if values of type t can be sent.
func isCodecSpecific(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Struct, reflect.Interface, reflect.Map, reflect.Complex64, reflect.Complex128:
		return true
	}
	return false
}

// funcOrChanError rejects a function or channel type, with a hint if a stream was probably
// intended.
func funcOrChanError(t reflect.Type, d direction) error {
	_, stream := streamItem(t)
	iterable := t.CanSeq() || t.CanSeq2()
	switch {
	case d == toDecode || !iterable:
		return fmt.Errorf("unsupported type %s", t)
	case stream:
		return fmt.Errorf("unsupported type %s: a stream must be the function's result and cannot be nested in another value", t)
	case t.Kind() == reflect.Func && t.CanSeq2():
		return fmt.Errorf("unsupported type %s: a stream's second value must be an error; return iter.Seq2[T, error]", t)
	default:
		return fmt.Errorf("unsupported type %s: to stream results, return iter.Seq2[T, error]", t)
	}
}

// isPointerCycle reports whether dereferencing t never ends, as for type P *P.
func isPointerCycle(t reflect.Type) bool {
	seen := make(map[reflect.Type]bool)
	for ; t.Kind() == reflect.Pointer; t = t.Elem() {
		if seen[t] {
			return true
		}
		seen[t] = true
	}
	return false
}

func isEncodableKey(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.String, reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64,
		reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return true
	}
	return marshaler.Of(t).EncodeKey == marshaler.Text
}

// isDecodableKey reports whether map keys can be decoded into t.
func isDecodableKey(t reflect.Type) bool {
	isInteger := reflect.Int <= t.Kind() && t.Kind() <= reflect.Uint64
	return isInteger || t.Kind() == reflect.String || marshaler.Of(t).DecodeKey == marshaler.Text
}
