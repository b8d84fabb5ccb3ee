package codec

import (
	"encoding"
	"encoding/json"
	"fmt"
	"math/big"
	"reflect"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/marshaler"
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
		mayBeBytes := t.customBytes && (it.kind == itemBytes || t.elem.methods.Encode == marshaler.None)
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
		v.SetBytes(slices.Clip(content))
		return true
	}
	return len(content) == v.Len() && copy(v.Bytes(), content) == v.Len()
}

// special decodes an item into a duration, time, big integer, json.Number or
// encoding.TextUnmarshaler. It reports whether the item fits v.
func (d *decoder) special(t *target, it *item, v reflect.Value) bool {
	dst := v.Addr().Interface()
	switch t.form {
	case formDuration:
		x, ok := it.duration(d.data)
		*dst.(*time.Duration) = x //nolint:forcetypeassert // guaranteed by t.form
		return ok
	case formTime:
		return d.time(it, dst.(*time.Time)) //nolint:forcetypeassert // guaranteed by t.form
	case formBig:
		n := it.big(d.data)
		if n != nil {
			dst.(*big.Int).Set(n) //nolint:forcetypeassert // guaranteed by t.form
		}
		return n != nil
	case formNumber:
		return d.number(it, v)
	case formText:
		if it.kind != itemText {
			return false
		}
		if err := dst.(encoding.TextUnmarshaler).UnmarshalText([]byte(it.text(d.data))); err != nil { //nolint:forcetypeassert // guaranteed by t.form
			it.err = d.methodError(it, err)
		}
		return true
	}
	return false
}

// number sets a json.Number. Like encoding/json, it accepts a number in quotes.
func (d *decoder) number(it *item, v reflect.Value) bool {
	var text string
	switch it.kind {
	default:
		return false
	case itemNumber:
		text = string(d.data[it.start:it.end])
	case itemText:
		text = it.text(d.data)
	case itemInt, itemFloat, itemBig:
		in, err := Raw(CBOR{}, d.data[it.from:it.end]).In(JSON{})
		if err != nil {
			return false
		}
		text = string(in.data)
	}
	if _, err := validNumber(json.Number(text)); err != nil || text == "" {
		return false
	}
	v.SetString(text)
	return true
}

// time sets a time.Time, which is an RFC 3339 string or, in CBOR, a tagged number or a date.
func (d *decoder) time(it *item, dst *time.Time) bool {
	switch {
	case it.kind == itemText:
		text := it.text(d.data)
		if d.inCBOR && it.tag == tagDate && len(text) == len(time.DateOnly) {
			text += "T00:00:00Z"
		}
		if err := dst.UnmarshalText([]byte(text)); err != nil {
			it.err = &mismatchError{reason: invalidTimeReason(text), err: err}
		}
		return true
	case d.inCBOR && it.tag == tagTimeUnix:
		p := cborParser{data: d.data}
		x, _ := p.value(it.from)
		if p.err != nil {
			it.err = p.err
			return true
		}
		t, ok := x.(time.Time)
		*dst = t
		return ok
	}
	return false
}

// invalidTimeReason explains why text is not a valid time.
func invalidTimeReason(text string) string {
	for _, layout := range []string{"2006-01-02T15:04:05", "2006-01-02 15:04:05", "2006-01-02T15:04", "2006-01-02 15:04"} {
		if _, err := time.Parse(layout, text); err == nil {
			return fmt.Sprintf("is the time %q without a time zone, and must have one, as in %s", text, timeExample)
		}
	}
	return fmt.Sprintf("is the string %q, and must be a time in RFC 3339, such as %s", excerpt([]byte(text)), timeExample)
}
