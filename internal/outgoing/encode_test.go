package outgoing_test

import (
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
		if v, err := outgoing.Encode(codec.CBOR{}, arg, outgoing.Final); err != nil {
			t.Errorf("%T in CBOR: %v, %v", arg, v, err)
		}
		if v, err := outgoing.Encode(codec.JSON{}, arg, outgoing.Final); err == nil {
			t.Errorf("%T in JSON: %v", arg, v)
		}
	}
}
