package codec

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/mpreg/mpreg/internal/jsontext"
	"github.com/mpreg/mpreg/internal/marshaler"
)

// unmarshal decodes an item with the type's unmarshal method.
func (d *decoder) unmarshal(t *target, i int, v reflect.Value) (end int, err error) {
	end = d.skip(i)
	part := d.data[i:end:end]
	if d.binary {
		if part, err = plainCBOR(part); err != nil {
			return 0, &mismatchError{err: err}
		}
	}
	if t.form == formCBOR {
		return end, d.unmarshalCBOR(t, i, part, v)
	}
	if d.inCBOR {
		if part, err = d.asJSON(i, part); err != nil {
			return 0, err
		}
	}
	if err := unmarshalJSON(t, part, v); err != nil {
		return 0, d.unmarshalError(t, i, err)
	}
	return end, nil
}

// unmarshalCBOR decodes part, the item at i, with the UnmarshalCBOR method of v.
//
// A value that was transcoded from JSON still has the shape of its JSON form, which that method need not know.
// So if the type has such a form, an item that the method rejects is decoded as JSON.
func (d *decoder) unmarshalCBOR(t *target, i int, part []byte, v reflect.Value) error {
	rejection := marshaler.Receiver[cbor.Unmarshaler](v).UnmarshalCBOR(part)
	if rejection == nil {
		return nil
	}
	if t.methods.Decode != marshaler.None || embedsCBORMarshaler(t.typ) {
		v.SetZero()
		if text, err := d.asJSON(i, part); err == nil && decodeJSON(text, v.Addr().Interface(), modeArgument) == nil {
			return nil
		}
	}
	return d.unmarshalError(t, i, rejection)
}

// asJSON transcodes part, the CBOR item at i.
func (d *decoder) asJSON(i int, part []byte) ([]byte, error) {
	if err := d.reserveArrays(i); err != nil {
		return nil, err
	}
	in, err := Raw(CBOR{}, part).In(JSON{})
	if err != nil {
		return nil, &mismatchError{err: err}
	}
	return in.data, nil
}

// unmarshalJSON decodes text with the JSON method of v.
//
// The codecs write the float64 8080 as 8080.0, where encoding/json writes 8080. An integer accepts both, but a
// method that reads one with encoding/json does not. So a method that rejects such text gets it again without the
// fractions. It gets the original first, because 1.0 and 1 differ for a decimal or a json.RawMessage.
func unmarshalJSON(t *target, text []byte, v reflect.Value) error {
	before := reflect.Zero(t.typ)
	if !v.IsZero() {
		before = reflect.ValueOf(v.Interface()) // a copy
	}
	err := marshaler.UnmarshalJSON(t.methods.Decode, text, v)
	if err == nil {
		return nil
	}
	trimmed := trimZeroFractions(text)
	if len(trimmed) == len(text) {
		return err
	}
	v.Set(before)
	return marshaler.UnmarshalJSON(t.methods.Decode, trimmed, v)
}

// trimZeroFractions returns a copy of JSON text in which no number ends with ".0".
func trimZeroFractions(text []byte) []byte {
	out := make([]byte, 0, len(text))
	for i := 0; i < len(text); {
		end := i + 1
		switch {
		case text[i] == '"':
			end = jsontext.SkipString(text, i)
		case jsontext.IsDigit(text[i]):
			end = jsontext.SkipNumber(text, i)
		}
		if end < 0 {
			return text // the method has overwritten its input
		}
		out = append(out, bytes.TrimSuffix(text[i:end], []byte(".0"))...)
		i = end
	}
	return out
}

// unmarshalError converts the error of an unmarshal method. Type errors from encoding/json are
// reworded because they use Go terms.
func (d *decoder) unmarshalError(t *target, i int, err error) error {
	if wrong, ok := err.(*json.UnmarshalTypeError); ok && wrong.Field == "" { //nolint:errorlint // a wrapped error has more context
		it := d.item(i)
		m := d.mismatch(t, &it)
		m.want = describeAccepted(d.targets().of(wrong.Type))
		return m
	}
	it := d.item(i)
	return d.methodError(&it, err)
}

// methodError wraps the error that an unmarshal method returned for an item. Time parse errors
// are reworded because Go's layout strings mean nothing to callers in other languages.
func (d *decoder) methodError(it *item, err error) *mismatchError {
	m := &mismatchError{err: err}
	if _, ok := errors.AsType[*time.ParseError](err); ok && it.kind == itemText {
		m.reason = invalidTimeReason(it.text(d.data))
	}
	return m
}
