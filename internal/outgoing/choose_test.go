package outgoing_test

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/outgoing"
)

// fixedPoint relies on its two decimals.
type fixedPoint int

func (p fixedPoint) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, "%d.%02d", p/100, p%100), nil
}

func (p *fixedPoint) UnmarshalJSON(data []byte) error {
	n, err := strconv.Atoi(strings.Replace(string(data), ".", "", 1))
	*p = fixedPoint(n)
	return err
}

// quotedID is written by the codecs, and read by encoding/json.
type quotedID struct {
	ID int `json:",string"`
}

func (q *quotedID) UnmarshalJSON(data []byte) error {
	type plain quotedID
	return json.Unmarshal(data, (*plain)(q))
}

func TestValueLeavesCBOROnlyIfItWouldChange(t *testing.T) {
	type indexed struct {
		Price fixedPoint
		Index map[any]int
	}
	type invoice struct {
		Scan  []byte
		Lines map[string][]*fixedPoint
	}
	for _, test := range []struct {
		value any
		codec string
	}{
		{fixedPoint(155), "cbor"},
		{fixedPoint(150), "json"},
		{map[fixedPoint]int{200: 2}, "json"},
		{invoice{[]byte{1}, map[string][]*fixedPoint{"a": {nil, new(fixedPoint(155))}}}, "cbor"},
		{invoice{[]byte{1}, map[string][]*fixedPoint{"a": {nil, new(fixedPoint(150))}}}, "json"},
		{quotedID{5}, "json"},
		{beside(onlyInJSON{"x"}), "json"},
		{indexed{150, map[any]int{"a": 1}}, "json"},
	} {
		got := reflect.New(reflect.TypeOf(test.value))
		v, err := outgoing.Encode(codec.CBOR{}, test.value, outgoing.Final)
		if err == nil {
			err = v.DecodeArgument(got.Interface())
		}
		if err != nil || v.Codec().Name() != test.codec || !reflect.DeepEqual(got.Elem().Interface(), test.value) {
			t.Errorf("got %v in %s and error %v, want %v in %s", got.Elem(), v.Codec().Name(), err, test.value, test.codec)
		}
	}
}

func TestValueThatFitsNeitherCodecStaysInCBOR(t *testing.T) {
	bytesInCBOR, _ := codec.Encode(codec.CBOR{}, []byte{1})
	for name, value := range map[string]any{
		"integers as untyped keys":    beside(map[any]int{1: 2}),
		"bytes in a Value":            beside(bytesInCBOR),
		"a struct with bytes, in any": beside[any](struct{ Scan []byte }{[]byte{1}}),
		"a whole float field, in any": beside[any](struct{ Ratio float64 }{1}),
		"a type that only writes":     beside(sealed{"x"}),
	} {
		if v, err := outgoing.Encode(codec.CBOR{}, value, outgoing.Final); err != nil || v.Codec() != (codec.CBOR{}) {
			t.Errorf("%s: got %s and error %v, want cbor", name, v.Codec().Name(), err)
		}
	}
}

// beside returns a struct with x and a price that needs JSON.
func beside[T any](x T) any {
	return struct {
		Price fixedPoint
		Other T
	}{150, x}
}

func TestStructInAnyDoesNotFailALongNumber(t *testing.T) {
	type order struct {
		Total json.RawMessage
		Scan  []byte
	}
	envelope := struct{ Data any }{order{[]byte("12345678901234567.89"), []byte{1}}}
	const want = `{"Data":{"Total":12345678901234567.89,"Scan":"AQ=="}}`
	if v, err := outgoing.Encode(codec.CBOR{}, envelope, outgoing.Final); string(v.Bytes()) != want {
		t.Errorf("got %s and error %v, want %s", v, err, want)
	}
}

type onlyInJSON struct {
	Note string `cbor:"-"`
}

// defaulted never decodes as it was sent without a currency.
type defaulted struct {
	Price    fixedPoint
	Currency string `json:",omitempty"`
}

func (d *defaulted) UnmarshalJSON(data []byte) error {
	type plain defaulted
	d.Currency = "EUR"
	return json.Unmarshal(data, (*plain)(d))
}

func TestDefaultsDoNotHideAChange(t *testing.T) {
	for price, want := range map[fixedPoint]string{150: "json", 155: "cbor"} {
		if v, err := outgoing.Encode(codec.CBOR{}, defaulted{Price: price}, outgoing.Final); err != nil || v.Codec().Name() != want {
			t.Errorf("price %d: got %s and error %v, want %s", price, v.Codec().Name(), err, want)
		}
	}
}
