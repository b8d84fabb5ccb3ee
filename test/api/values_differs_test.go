package mpreg_test

import (
	"encoding/json"
	"fmt"
	"math"
	"net/netip"
	"reflect"
	"regexp"
	"testing"
	"time"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/outgoing"
	"github.com/mpreg/mpreg/internal/testkit/specimen"
	"github.com/mpreg/mpreg/internal/wire"
)

type centsKey int

func (c centsKey) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, "%d.%02d", c/100, c%100), nil
}

// quotedNumber is written by the codecs, and read by encoding/json.
type quotedNumber struct {
	ID int `json:",string"`
}

func (q *quotedNumber) UnmarshalJSON(data []byte) error {
	type plain quotedNumber
	return json.Unmarshal(data, (*plain)(q))
}

// TestDiffersInJSONAgreesWithDecoding compares the judgement by types with what a receiver without types gets.
func TestDiffersInJSONAgreesWithDecoding(t *testing.T) {
	type omitted struct {
		Weight float64   `json:",omitempty"`
		At     time.Time `json:",omitzero"`
	}
	type sameKeys struct {
		Weight float64 `json:"w" cbor:"w"`
	}
	type emptyText struct {
		Address netip.Addr `json:",omitempty"` //nolint:modernize // only CBOR omits it
	}
	// These count although they are not sent. That only keeps a value in CBOR, which carries it too.
	omittedButNotZero := regexp.MustCompile(`^omit.*:(empty-bytes|.*-zero-time)$`)
	values := make(map[string]any)
	for _, x := range []any{
		0.5, 2.0, 1e21, math.Copysign(0, -1), float32(0.5), float32(0.1), float32(3), []float64{0.5, 2}, map[string]float64{"a": 2},
		[]any{2.0, []float64{2}}, []any{json.Number("7.10")}, []any{[]json.Number{"7"}}, []any{sameKeys{2}}, []any{nil},
		[]byte(nil), []byte{}, [2]byte{}, map[int]int{}, map[int]int{1: 1}, map[centsKey]int{200: 2}, (*time.Time)(nil),
		omitted{}, omitted{Weight: 2}, omitted{At: time.Unix(1, 0)}, sameKeys{0.5}, emptyText{}, quotedNumber{5},
	} {
		values[fmt.Sprintf("%#v", x)] = x
	}
	for _, s := range specimen.All(0) {
		values[fmt.Sprint(s)] = s.Value
	}
	for _, s := range specimen.AllTagged() {
		values[s.Name] = s.Value
	}
	for name, value := range values {
		// The fraction keeps the type alone from deciding.
		x := specimen.Pair{A: specimen.Half{Value: 0.5}, B: specimen.Half{Value: value}}.Value()
		text, jsonErr := codec.Encode(codec.JSON{}, x)
		item, cborErr := wire.Verbatim(codec.CBOR{}, x)
		if jsonErr != nil || cborErr != nil {
			continue
		}
		fromJSON, _ := text.Any()
		fromCBOR, _ := item.Any()
		got, want := outgoing.DiffersInJSON(x), !reflect.DeepEqual(fromJSON, fromCBOR)
		if got != want && (want || !omittedButNotZero.MatchString(name)) {
			t.Errorf("%s: got %t for %v in JSON and %v in CBOR", name, got, fromJSON, fromCBOR)
		}
	}
}
