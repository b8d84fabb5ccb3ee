package outgoing_test

import (
	"encoding/json"
	"math"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/outgoing"
)

// sealed has no exported fields and a marshaler for CBOR only.
type sealed struct{ name string }

func (s sealed) MarshalCBOR() ([]byte, error) { return codec.CBOR{}.Append(nil, s.name) }

// A value that only CBOR can encode is rejected in JSON, where it would arrive empty.
func TestEncodeArgumentWithCustomMarshaler(t *testing.T) {
	for _, arg := range []any{sealed{"x"}, &sealed{"x"}, []sealed{{"x"}}} {
		if v, err := outgoing.Encode(codec.CBOR{}, arg); err != nil {
			t.Errorf("%T in CBOR: %v, %v", arg, v, err)
		}
		if v, err := outgoing.Encode(codec.JSON{}, arg); err == nil {
			t.Errorf("%T in JSON: %v", arg, v)
		}
	}
}

// taggedJSON is a custom codec.
type taggedJSON struct{ codec.JSON }

func (taggedJSON) Name() string { return "tagged" }

// An Encoder remembers a type, and must still check each value of it, and notice the next type.
func TestEncoderChecksEachValueOfASeries(t *testing.T) {
	type reading struct {
		Name  string
		Level float64
		Other any
	}
	type hidden struct{ n int }
	const rejected = ""
	series := []struct {
		value                    any
		inJSON, inCBOR, inCustom string // the codec in which it is sent
	}{
		{reading{Name: "a"}, "json", "cbor", "tagged"},
		{reading{Name: "\xff"}, rejected, rejected, "tagged"},
		{reading{Level: math.NaN()}, rejected, "cbor", rejected},
		{reading{Other: hidden{1}}, rejected, rejected, "tagged"},
		{nil, "json", "cbor", "tagged"},
		{reading{Name: "b"}, "json", "cbor", "tagged"},
		{json.RawMessage("1.50"), "json", "cbor", "tagged"},
		{"text", "json", "cbor", "tagged"},
		{hidden{1}, rejected, rejected, "tagged"},
	}
	for column, c := range []codec.Codec{codec.JSON{}, codec.CBOR{}, taggedJSON{}} {
		var encoder outgoing.Encoder
		for i, item := range series {
			want := []string{item.inJSON, item.inCBOR, item.inCustom}[column]
			_, v, err := encoder.Append(nil, c, item.value)
			got := v.Codec().Name()
			if err != nil {
				got = rejected
			}
			if got != want {
				t.Errorf("%s, value %d: got codec %q and error %v, want codec %q", c.Name(), i, got, err, want)
			}
		}
	}
}
