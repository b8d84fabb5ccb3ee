package outgoing_test

import (
	"encoding/json"
	"math"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/outgoing"
	"github.com/mpreg/mpreg/internal/wire"
)

const latin1 = "M\xfcller"

type latin1Name struct{}

func (latin1Name) MarshalText() ([]byte, error) { return []byte(latin1), nil }

func TestInvalidTextIsRejectedBesideAnyValue(t *testing.T) {
	type quoted struct {
		Name string `json:",string"`
	}
	invalid := map[string]any{
		"a string":       latin1,
		"a key":          map[string]int{latin1: 1},
		"a text method":  latin1Name{},
		"a quoted field": quoted{latin1},
	}
	neighbors := []any{1, json.RawMessage("1.50"), json.RawMessage("1.123456789012345678"), json.RawMessage("1e999"), math.NaN(), make([]byte, 1<<12)}
	for _, c := range []codec.Codec{codec.JSON{}, codec.CBOR{}, wire.Packed} {
		for name, text := range invalid {
			for i, neighbor := range neighbors {
				if v, err := outgoing.Encode(c, []any{neighbor, text}); err == nil {
					t.Errorf("%s beside neighbor %d, in %s: got %s, want an error", name, i, c.Name(), v)
				}
			}
		}
	}
}

func TestErrorOfInvalidTextHasItsPath(t *testing.T) {
	_, err := outgoing.Encode(codec.JSON{}, []any{json.RawMessage("1.123456789012345678"), latin1})
	if want := "at /1: string is not valid UTF-8"; err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("got the error %v, want one that begins with %q", err, want)
	}
}

func TestReplacementCharacterOfTheSenderIsAccepted(t *testing.T) {
	const escaped = `"\ufffd"`
	for _, x := range []any{"\ufffd", escaped, json.RawMessage(escaped), []any{codec.Raw(codec.JSON{}, []byte(escaped))}} {
		want, _ := codec.Encode(codec.JSON{}, x)
		if got, err := outgoing.Encode(codec.JSON{}, x); err != nil || got.String() != want.String() {
			t.Errorf("%T: got %s and error %v, want %s", x, got, err, want)
		}
	}
}
