package gofunc_test

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/gofunc"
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
	} {
		got := reflect.New(reflect.TypeOf(test.value))
		_, v, err := gofunc.AppendArgument(nil, codec.CBOR{}, test.value)
		if err == nil {
			err = v.DecodeArgument(got.Interface())
		}
		if err != nil || v.Codec().Name() != test.codec || !reflect.DeepEqual(got.Elem().Interface(), test.value) {
			t.Errorf("got %v in %s and error %v, want %v in %s", got.Elem(), v.Codec().Name(), err, test.value, test.codec)
		}
	}
}
