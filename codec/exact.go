package codec

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/mpreg/mpreg/internal/bulk"
	"github.com/mpreg/mpreg/internal/generated"
	"github.com/mpreg/mpreg/internal/jsontext"
	"github.com/mpreg/mpreg/internal/marshaler"
	"github.com/mpreg/mpreg/internal/wire/cborext"
)

// In an exact [generated.Form], a value arrives unchanged or fails to encode. It must also mean what it does in the public form,
// because authorizers and the other functions of a graph read it so. This file has the cases in which JSON alone falls short:
//
//   - A pointer whose target is null has a [jsontext.Mark] before the null, one for each such pointer.
//   - A json.RawMessage is a mark and then its bytes, with their white space. A nil one is null, and an empty one is null between
//     two marks.
//   - A zero value that its own methods cannot write or read is null, or "" as a key.
//
// In CBOR, a part that needs a mark is embedded as JSON text.

var rawMessageType = reflect.TypeFor[json.RawMessage]()

// keptPointer appends the target v of a pointer, so that the pointer does not arrive as nil.
func (e encoder) keptPointer(dst []byte, s *source, v reflect.Value, depthLeft int, keepKind bool) ([]byte, error) {
	out, err := e.value(dst, s, v, depthLeft, keepKind)
	switch written := out[min(len(dst), len(out)):]; {
	case err != nil:
	case e.inCBOR:
		if null, isNull := nullText(written); isNull {
			return cborext.AppendJSONText(out[:len(dst)], slices.Concat([]byte(jsontext.Mark), null)), nil
		}
	case string(bytes.TrimSpace(written)) == "null":
		return slices.Insert(out, len(dst), []byte(jsontext.Mark)...), nil
	}
	return out, err
}

// nullText reports whether the CBOR item at the start of data is null, and returns that in JSON, with its marks.
func nullText(data []byte) (text []byte, isNull bool) {
	if len(data) == 1 && isCBORNull(data[0]) {
		return null, true
	}
	if kind, start := cborext.KindOf(data); kind == cborext.KindJSON {
		text, _, _ = cborext.ReadJSONText(data[start:], 0)
	}
	return text, string(bytes.TrimSpace(text)) == "null"
}

// rawMessage appends the bytes of a json.RawMessage.
func (e encoder) rawMessage(dst, text []byte, depthLeft int) ([]byte, error) {
	switch start := jsontext.SkipSpace(text, 0); {
	case text == nil:
		return e.null(dst), nil
	case e.inCBOR:
		marked, err := jsonEncoder.rawMessage(nil, text, depthLeft)
		if err != nil {
			return dst, err
		}
		return appendVerbatim(dst, marked, depthLeft)
	case len(text) == 0:
		return append(dst, jsontext.Mark+"null"+jsontext.Mark...), nil
	case jsontext.HasMarks(text):
		return dst, errors.New("a json.RawMessage has a tab before a carriage return, which it would lose")
	default:
		if end := jsontext.SkipValue(text, start, depthLeft); end < 0 || jsontext.SkipSpace(text, end) != len(text) {
			return dst, errors.New("a json.RawMessage is not valid JSON; use []byte for other data")
		}
	}
	return bulk.Append(append(dst, jsontext.Mark...), text), nil
}

// hasUnusedMark reports whether the null at i stands for more than a nil pointer.
func (d *decoder) hasUnusedMark(i int) bool {
	if d.inCBOR {
		return false
	}
	count, _ := jsontext.Marks(d.data, i)
	return count > d.usedMarks
}

// isZeroAt reports whether the item at i is a null that stands for the zero value of t.
func (t *target) isZeroAt(d *decoder, i int) bool {
	return t.zeroIsNull != nil && d.mayBeNull(i) && d.item(i).kind == itemNull && t.zeroIsNull()
}

// partAt returns the part data[start:end] of an encoded value, with its marks.
func partAt(data []byte, start, end int, inCBOR bool) []byte {
	if !inCBOR {
		start, end = jsontext.WithMarks(data, start, end)
	}
	return data[start:end:end]
}

// rawMessage decodes a json.RawMessage.
func (d *decoder) rawMessage(t *target, i int, v reflect.Value) (int, error) {
	switch end := d.skip(i); {
	case d.hasUnusedMark(i):
		_, start := jsontext.Marks(d.data, i)
		text := d.data[start+(d.usedMarks+1)*len(jsontext.Mark) : jsontext.SkipSpace(d.data, end)]
		if jsontext.HasMarks(text[len(bytes.TrimRight(text, " \t\r\n")):]) {
			text = text[:0]
		}
		v.SetBytes(slices.Clip(append([]byte{}, text...)))
		return end, nil
	case d.item(i).kind == itemNull:
		v.SetZero()
		return end, nil
	}
	return d.unmarshal(t, i, v)
}

// anyContent appends x, which an any or a map[string]any of a form holds.
func (e encoder) anyContent(dst []byte, x any, depthLeft int) ([]byte, error) {
	switch {
	case e.has(checksAny):
		e.mode |= withinAny
	case e.has(publicAny): // no declared type says that x has hidden fields, so nothing would guard them
		e.mode &= 1<<optionBits - 1
	}
	return e.append(dst, x, depthLeft)
}

// checkUntyped returns an error if x would arrive in an any as something else.
func checkUntyped(x any) error {
	switch x := x.(type) {
	case nil, bool, string, int64, float64:
		return nil
	case []any:
		if x != nil {
			return nil
		}
	case map[string]any:
		if x != nil {
			return nil
		}
	}
	t := reflect.TypeOf(x)
	for t.Name() == "" && (t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice) {
		t = t.Elem()
	}
	if generated.IsOfMpreg(t) { // such as a reference in a graph
		return nil
	}
	return fmt.Errorf("an any holds the type %T, which would not arrive as such; use only bool, string, int64, float64, and a []any or "+
		"map[string]any that is not nil, or allow generic types with the line //mpreggen:accept any", x)
}

// A roundTrip encodes the value that a pointer points to with its own methods, and decodes that into a new one.
type roundTrip func(pointer reflect.Value) (decoded reflect.Value, err error)

func throughJSON(pointer reflect.Value) (reflect.Value, error) {
	decoded := reflect.New(pointer.Type().Elem())
	data, err := JSON{}.Append(nil, pointer.Interface())
	if err == nil {
		err = JSON{}.Decode(data, decoded.Interface())
	}
	return decoded, err
}

func throughText(pointer reflect.Value) (reflect.Value, error) {
	decoded := reflect.New(pointer.Type().Elem())
	text, err := marshaler.MarshalText(pointer.Elem())
	if reader, ok := reflect.TypeAssert[encoding.TextUnmarshaler](decoded); ok && err == nil {
		err = reader.UnmarshalText(text)
	}
	return decoded, err
}

// zeroIsNullTest returns a function that reports whether the zero value of t is sent as null. It tries the methods of t only once
// a zero value or a null occurs.
func zeroIsNullTest(t reflect.Type, trip roundTrip) func() bool {
	return sync.OnceValue(func() (is bool) {
		if t == numberType { // which would become 0
			return true
		}
		defer func() { is = recover() != nil || is }()
		if _, err := trip(reflect.New(t)); err == nil {
			return false
		}
		fromNull := reflect.New(t)
		return JSON{}.Decode(null, fromNull.Interface()) != nil || fromNull.Elem().IsZero() // otherwise null means something else
	})
}

// preservationCheck returns a check that the methods of t leave a value as it is, which those of a secret may not. It returns
// nil if the form does without that, or if equal values of t may differ in memory.
func preservationCheck(form *generated.Form, t reflect.Type, trip roundTrip) func(reflect.Value) error {
	if !generated.IsPlainData(t) || isUUID(t) || t == numberType || form.Accepts(t, "") {
		return nil
	}
	var passed atomic.Uint64 // a bit for each small number of an enum
	return func(v reflect.Value) error {
		var bit uint64
		if v.CanInt() {
			bit = 1 << uint64(v.Int())
		} else if v.CanUint() {
			bit = 1 << v.Uint()
		}
		if passed.Load()&bit != 0 {
			return nil
		}
		original := marshaler.PointerTo(v)
		decoded, err := trip(original)
		if err != nil { // the call then fails anyway, with a better message
			return nil //nolint:nilerr // see above
		}
		if !generated.EqualData(v, decoded.Elem()) && !claimsEqual(original, decoded) {
			return fmt.Errorf("the marshal methods of %s do not preserve its value; make them do so, or add a line for the type: "+
				"//mpreggen:send to do without them, or //mpreggen:accept", t)
		}
		passed.Or(bit)
		return nil
	}
}

// isUUID reports whether t is the UUID of a well-known package. Verifying one would cost more than encoding it.
func isUUID(t reflect.Type) bool {
	packages := []string{"uuid", "github.com/google/uuid", "github.com/gofrs/uuid", "github.com/gofrs/uuid/v5"}
	return t.Name() == "UUID" && slices.Contains(packages, t.PkgPath())
}

// claimsEqual reports whether the values that a and b point to are equal by their own method Equal or Cmp. Such a type, like
// big.Rat, may have several representations of one value.
func claimsEqual(a, b reflect.Value) bool {
	// The names are constants, because the linker would otherwise keep every method of the program.
	for _, method := range []reflect.Value{a.MethodByName("Equal"), a.MethodByName("Cmp")} {
		if !method.IsValid() || method.Type().NumIn() != 1 || method.Type().NumOut() != 1 {
			continue
		}
		for _, other := range []reflect.Value{b, b.Elem()} {
			if other.Type() == method.Type().In(0) {
				result := method.Call([]reflect.Value{other})[0].Interface()
				return result == true || result == 0
			}
		}
	}
	return false
}

// lossCheck returns a check for what a struct of an exact form loses although it has all of its fields, or nil.
func lossCheck(s *source) func(reflect.Value) error {
	if len(s.fields) == 0 && s.methods.EncodeCBOR == marshaler.CBOR {
		return func(v reflect.Value) error {
			if v.IsZero() {
				return nil
			}
			return fmt.Errorf("%s has marshal methods only for CBOR, so it would arrive empty in JSON", s.typ)
		}
	}
	var pointers [][]int // the embedded ones that have no field that is always written
	for _, f := range reflect.VisibleFields(s.typ) {
		isWithin := func(g sourceField) bool {
			return len(g.index) > len(f.Index) && slices.Equal(g.index[:len(f.Index)], f.Index)
		}
		isAlwaysWritten := func(g sourceField) bool {
			if !isWithin(g) {
				return false
			}
			part, isReached := fieldAt(reflect.New(f.Type.Elem()), g.index[len(f.Index):])
			return isReached && (!g.omitEmpty || !g.isEmpty(part)) && g.isZero == nil
		}
		if f.Type.Kind() == reflect.Pointer && slices.ContainsFunc(s.fields, isWithin) && !slices.ContainsFunc(s.fields, isAlwaysWritten) {
			pointers = append(pointers, f.Index)
		}
	}
	if pointers == nil {
		return nil
	}
	return func(v reflect.Value) error {
		for _, index := range pointers {
			if p, err := v.FieldByIndexErr(index); err == nil && !p.IsNil() && p.Elem().IsZero() {
				return fmt.Errorf("the embedded %s of %s has only omitted fields, so it would arrive as nil; give the field a name", p.Type(), s.typ)
			}
		}
		return nil
	}
}
