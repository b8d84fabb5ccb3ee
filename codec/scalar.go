package codec

import (
	"fmt"
	"math"
	"reflect"
	"strconv"
	"strings"

	"github.com/mpreg/mpreg/internal/marshaler"
	"github.com/mpreg/mpreg/internal/nearest"
)

// scalar sets v to a number, a string, a bool or bytes. It reports whether the item fits v.
func (d *decoder) scalar(t *target, it *item, v reflect.Value) bool {
	switch t.form {
	case formBool:
		if it.kind != itemBool {
			return false
		}
		v.SetBool(it.n == 1)
		return true
	case formInt, formUint:
		n, neg, ok := it.integer(d.data)
		return ok && setInteger(v, n, neg)
	case formFloat:
		f, ok := it.float(d.data, v.Type().Bits())
		if !ok || v.OverflowFloat(f) {
			return false
		}
		v.SetFloat(f)
		return true
	case formString:
		if it.kind != itemText {
			return false
		}
		v.SetString(it.text(d.data))
		return true
	case formSlice, formArray:
		// Elements that are written by a method never become base64, so text is then a caller's mistake.
		mayBeBytes := t.raw && (it.kind == itemBytes || t.elem.own.Encode == marshaler.None)
		return (t.bytes || mayBeBytes) && d.setBytes(it, v)
	}
	return d.special(t, it, v)
}

// setInteger sets the integer v to n, or to -1-n if neg. It reports whether the number fits.
func setInteger(v reflect.Value, n uint64, neg bool) bool {
	if v.CanUint() {
		if neg || v.OverflowUint(n) {
			return false
		}
		v.SetUint(n)
		return true
	}
	x, ok := toInteger[int64](n, neg)
	if !ok || v.OverflowInt(x) {
		return false
	}
	v.SetInt(x)
	return true
}

func (d *decoder) setBytes(it *item, v reflect.Value) bool {
	content, ok := it.content(d.data)
	if !ok {
		return false
	}
	if v.Kind() == reflect.Slice {
		v.SetBytes(content)
		return true
	}
	return len(content) == v.Len() && copy(v.Bytes(), content) == v.Len()
}

// expected describes the values that t accepts.
func expected(t *target) string {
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
		return expected(t.elem) + ", or null"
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
		if t.list != nil {
			return "an object, or a list of " + strconv.Itoa(len(t.list))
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
	m := &mismatchError{typ: t.typ, want: expected(t)}
	switch it.kind {
	case itemNull:
		m.kind, m.got = "null", "null"
	case itemBool:
		m.kind, m.got = "bool", strconv.FormatBool(it.n == 1)
	case itemText:
		m.kind, m.got = "string", "the string "+strconv.Quote(excerpt([]byte(it.text(d.data))))
	case itemBytes:
		m.kind, m.got = "string", "bytes"
	case itemList:
		n := 0
		for e := d.enter(it); e.more; n++ {
			d.advance(&e, d.skip(e.next))
		}
		m.kind, m.got = "array", fmt.Sprintf("a list of %d", n)
	case itemMap:
		m.kind, m.got = "object", "an object"
	default:
		text := Raw(JSON{}, d.data[it.from:max(it.end, it.from)])
		if d.inCBOR {
			text.codec = CBOR{}
		}
		number := excerpt([]byte(text.String()))
		m.kind, m.got = "number", "the number "+number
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
