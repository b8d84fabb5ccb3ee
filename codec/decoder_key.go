package codec

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"

	"github.com/mpreg/mpreg/internal/cborhead"
	"github.com/mpreg/mpreg/internal/jsontext"
	"github.com/mpreg/mpreg/internal/marshaler"
)

// key reads a key of an object into a key of a map.
func (d *decoder) key(t *target, i int, v reflect.Value) (end int, err error) {
	switch it := d.item(i); t.form {
	case formString:
		end, err = d.stringKey(&it, v)
	case formInt, formUint, formFloat, formBool, formDuration:
		end, err = d.scalarKey(t, &it, v)
	case formText:
		end, err = d.textKey(t, &it, v)
	default:
		end, err = d.methodKey(t, i, v)
	}
	if err == nil && !isStorableKey(t, v) {
		err = errMapKey
	}
	if m, ok := err.(*mismatchError); ok { //nolint:errorlint // never wrapped within this package
		text, _ := d.keyBytes(i)
		err = &mismatchError{reason: fmt.Sprintf("has the key %q, which %s", excerpt(text), m.Reason()), err: m.err}
	}
	return end, err
}

// isStorableKey reports whether a Go map can store the decoded key v, and find it again.
func isStorableKey(t *target, v reflect.Value) bool {
	return v.Comparable() && (t.form != formAny || isKeyKind(v.Interface()))
}

// stringKey reads a key into a string. It accepts each kind of key that JSON writes as text.
func (d *decoder) stringKey(it *item, v reflect.Value) (int, error) {
	text, end := d.keyBytes(it.from)
	v.SetString(string(text))
	hasTextForm := it.kind == itemText || it.kind == itemInt || it.kind == itemBool || d.isUUID(it.from)
	if !hasTextForm {
		return end, errMapKey
	}
	return end, nil
}

// scalarKey reads a key into a number or a bool. In JSON all keys are text, so the value may be in quotes.
func (d *decoder) scalarKey(t *target, it *item, v reflect.Value) (int, error) {
	if it.kind == itemText {
		if text := []byte(it.text(d.data)); isLiteral(text) && text[0] != '"' {
			inner := decoder{data: text}
			_, err := inner.value(t, 0, v)
			return it.end, err
		}
	}
	return d.value(t, it.from, v)
}

// textKey reads a key with UnmarshalText. The method gets an integer key of CBOR as its digits, as it does from JSON.
func (d *decoder) textKey(t *target, it *item, v reflect.Value) (int, error) {
	if t.zeroIsNull != nil && it.kind == itemText && it.text(d.data) == "" && t.zeroIsNull() {
		return it.end, nil
	}
	if it.kind != itemInt {
		return d.value(t, it.from, v)
	}
	digits, end := d.keyBytes(it.from)
	inner := decoder{data: jsontext.AppendQuoted(nil, string(digits))}
	_, err := inner.value(t, 0, v)
	return end, err
}

// methodKey reads a key whose type may have a JSON or CBOR method.
//
// An integer type, such as an enum, has two forms as a key. JSON has its digits, as with encoding/json, which the
// method must not see. CBOR has whatever its method writes. Transcoding preserves keys, so each codec reads both.
func (d *decoder) methodKey(t *target, i int, v reflect.Value) (int, error) {
	if !v.CanInt() && !v.CanUint() {
		return d.value(t, i, v)
	}
	text, end := d.keyBytes(i)
	n, neg, length := readJSONInteger(text, 0)
	if length != len(text) {
		return d.value(t, i, v)
	}
	if d.inCBOR && t.methods.EncodeCBORKey != marshaler.None {
		// The method may write numbers too, such as cents as dollars. The key is its work if it would write the same.
		if _, err := d.value(t, i, v); err == nil && hasCBORForm(v, d.data[i:end]) {
			return end, nil
		}
	}
	if !setInteger(v, n, neg) {
		return 0, &mismatchError{reason: "is out of range for " + t.typ.String()}
	}
	return end, nil
}

// hasCBORForm reports whether v is encoded in CBOR as want.
func hasCBORForm(v reflect.Value, want []byte) bool {
	got, err := cborEncoder.append(nil, v.Interface(), MaxDepth)
	return err == nil && bytes.Equal(got, want)
}

// keyBytes returns the text of the key at i, and the index after the key.
func (d *decoder) keyBytes(i int) (text []byte, end int) {
	if !d.inCBOR {
		end = jsontext.SkipString(d.data, i)
		return jsontext.UnquoteKey(d.data[i:end]), end
	}
	major, n, next := cborhead.Read(d.data, i)
	if major == cborhead.Text {
		end = next + int(n)
		return d.data[next:end], end
	}
	end = skipCBOR(d.data, i, MaxDepth)
	if x, _, err := parseCBORKey(d.data, i); err == nil {
		if text, ok := textKey(x); ok {
			return []byte(text), end
		}
	}
	return slices.Clip(d.data[i:end]), end // matches no field name
}
