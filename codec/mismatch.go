package codec

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/internal/nearest"
)

// mismatchError reports a value that cannot be decoded into the destination type.
type mismatchError struct {
	steps  []string // path to the value, innermost first: ".key" or "[3]"
	typ    reflect.Type
	kind   string // the received value, as json.UnmarshalTypeError describes it
	got    string // the received value
	want   string // what the type accepts; "" if nothing
	reason string // if set, returned by Reason instead of got and want
	err    error  // the error of the type's unmarshal method
}

// inStep adds step to the path of err.
func inStep(err error, step string) error {
	m, ok := err.(*mismatchError) //nolint:errorlint // never wrapped within this package
	if !ok {
		m = &mismatchError{err: err}
	}
	m.steps = append(m.steps, step)
	return m
}

func inElement(err error, index int) error { return inStep(err, "["+strconv.Itoa(index)+"]") }

func inField(err error, key string) error { return inStep(err, "."+key) }

// Place returns the path to the value, such as items[1].name, or "" for the root.
func (m *mismatchError) Place() string {
	const maxShown = 16
	var b strings.Builder
	for n, step := range slices.Backward(m.steps) {
		if len(m.steps)-n > maxShown {
			b.WriteString("…")
			break
		}
		b.WriteString(step)
	}
	return strings.TrimPrefix(b.String(), ".")
}

// Path returns the keys and indexes that lead to the value. Unlike Place, it is unambiguous for any key.
func (m *mismatchError) Path() []string {
	path := make([]string, 0, len(m.steps))
	for _, step := range slices.Backward(m.steps) {
		key, isField := strings.CutPrefix(step, ".")
		if !isField {
			key = strings.Trim(step, "[]")
		}
		path = append(path, key)
	}
	return path
}

// Reason describes the mismatch, completing a sentence whose subject is the value.
func (m *mismatchError) Reason() string {
	switch {
	case m.reason != "":
		return m.reason
	case m.err != nil:
		return "is invalid: " + m.err.Error()
	case m.want == "":
		return "is " + m.got + ", but its Go type cannot be decoded"
	}
	return "is " + m.got + ", and must be " + m.want
}

func (m *mismatchError) Error() string {
	path := m.Place()
	switch {
	case m.reason == "" && m.err != nil && path == "":
		return m.err.Error()
	case m.reason == "" && m.err != nil:
		return path + ": " + m.err.Error()
	case path == "":
		path = "the value"
	}
	return path + " " + m.Reason()
}

// Unwrap returns the error of the type's unmarshal method, if any.
func (m *mismatchError) Unwrap() error { return m.err }

// As lets errors.As find a *json.UnmarshalTypeError, which encoding/json would return.
func (m *mismatchError) As(to any) bool {
	wrong, ok := to.(**json.UnmarshalTypeError)
	if !ok || m.kind == "" {
		return false
	}
	*wrong = &json.UnmarshalTypeError{Value: m.kind, Type: m.typ, Field: m.Place()}
	return true
}

// describeAccepted describes the values that t accepts.
func describeAccepted(t *target) string {
	switch t.form {
	case formBool:
		return "true or false"
	case formInt, formUint:
		return expectedInteger(t)
	case formBig:
		return "a whole number"
	case formFloat, formNumber:
		return "a number"
	case formString, formText:
		return "a string"
	case formDuration:
		return `a whole number of nanoseconds, or a string such as "1m30s"`
	case formTime:
		return "a time in RFC 3339, such as " + timeExample
	case formPointer:
		return describeAccepted(t.elem) + ", or null"
	case formSlice:
		if t.bytes {
			return "a string in base64"
		}
		return "a list"
	case formArray:
		if t.typ.Len() == 1 {
			return "a list of 1 element"
		}
		return "a list of " + strconv.Itoa(t.typ.Len()) + " elements"
	case formMap, formStruct:
		if t.listFields != nil {
			return "an object, or a list of " + strconv.Itoa(len(t.listFields))
		}
		return "an object"
	case formCustom:
		if t.typ == userType {
			return "an object"
		}
		return "a string in base64"
	case formJSON, formCBOR, formTag:
		return "a " + t.typ.String()
	}
	return ""
}

// expectedNumber describes the range of t after it has rejected a number. whole is true if
// that number was an integer.
func expectedNumber(t *target, whole bool) string {
	switch {
	case t.form == formFloat:
		return fmt.Sprintf("a number within the range of float%d", t.typ.Bits())
	case whole && t.form == formInt && t.typ.Bits() == 64:
		return fmt.Sprintf("a whole number from %d to %d", int64(math.MinInt64), int64(math.MaxInt64))
	case whole && t.form == formUint && t.typ.Bits() == 64:
		return fmt.Sprintf("a whole number from 0 to %d", uint64(math.MaxUint64))
	}
	return expectedInteger(t)
}

// expectedInteger describes the range of an integer type.
func expectedInteger(t *target) string {
	switch bits := t.typ.Bits(); {
	case t.form == formUint && bits == 64:
		return "a non-negative whole number"
	case bits == 64:
		return "a whole number"
	case t.form == formUint:
		return fmt.Sprintf("a whole number from 0 to %d", uint64(1)<<bits-1)
	default:
		return fmt.Sprintf("a whole number from %d to %d", -int64(1)<<(bits-1), int64(1)<<(bits-1)-1)
	}
}

const timeExample = "2006-05-24T15:30:00Z or 2006-05-24T17:30:00+02:00"

// mismatch returns the error for an item that cannot be decoded into t.
func (d *decoder) mismatch(t *target, it *item) *mismatchError {
	m := &mismatchError{typ: t.typ, want: describeAccepted(t)}
	switch it.kind {
	case itemNull:
		m.kind = "null"
		m.got = "null"
	case itemBool:
		m.kind = "bool"
		m.got = strconv.FormatBool(it.n == 1)
	case itemText:
		m.kind = "string"
		m.got = "the string " + strconv.Quote(excerpt([]byte(it.text(d.data))))
	case itemBytes:
		m.kind = "string"
		m.got = "bytes"
	case itemList:
		n := 0
		for entries := d.enter(it); entries.more; n++ {
			d.advance(&entries, d.skip(entries.next))
		}
		m.kind = "array"
		m.got = fmt.Sprintf("a list of %d", n)
	case itemMap:
		m.kind = "object"
		m.got = "an object"
	default:
		text := Raw(JSON{}, d.data[it.from:max(it.end, it.from)])
		if d.inCBOR {
			text.codec = CBOR{}
		}
		number := excerpt([]byte(text.String()))
		m.kind = "number"
		m.got = "the number " + number
		if t.form == formInt || t.form == formUint || t.form == formFloat {
			m.kind += " " + number // matches encoding/json
			m.want = expectedNumber(t, it.big(d.data) != nil)
		}
	}
	return m
}

// unknownFieldsReason describes an object whose keys match no struct field.
func unknownFieldsReason(keys, fields []string) string {
	if len(fields) == 0 {
		return fmt.Sprintf("has the field %q, and must have none", excerpt([]byte(keys[0])))
	}
	for _, key := range keys {
		if near := nearest.Name(key, fields); near != "" {
			return fmt.Sprintf("has no field %q: did you mean %q?", excerpt([]byte(key)), near)
		}
	}
	const maxShown = 8
	list := strings.Join(fields[:min(maxShown, len(fields))], ", ")
	if len(fields) > maxShown {
		list += ", …"
	}
	return fmt.Sprintf("has no field %q: the fields are %s", excerpt([]byte(keys[0])), list)
}
