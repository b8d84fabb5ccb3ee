package codec

import (
	"encoding"
	"encoding/json"
	"fmt"
	"math/big"
	"reflect"
	"time"
)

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

// number sets a json.Number. CBOR writes one within a struct as text.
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
