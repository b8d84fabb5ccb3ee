package specimen

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"slices"
	"time"

	"github.com/fxamacker/cbor/v2"
)

// A Half is one of the two values of a [Pair].
type Half struct {
	Name  string
	Value any
}

// A Pair is two values that travel as the fields A and B of one struct, and so in one codec.
type Pair struct{ A, B Half }

func (p Pair) String() string { return p.A.Name + "+" + p.B.Name }

// Value returns the struct. It has a third field, the integer Slot, into which a call graph can put a result.
func (p Pair) Value() any {
	v := reflect.New(reflect.StructOf([]reflect.StructField{
		{Name: "A", Type: reflect.TypeOf(p.A.Value)},
		{Name: "B", Type: reflect.TypeOf(p.B.Value)},
		{Name: "Slot", Type: reflect.TypeFor[int]()},
	})).Elem()
	v.Field(0).Set(reflect.ValueOf(p.A.Value))
	v.Field(1).Set(reflect.ValueOf(p.B.Value))
	return v.Interface()
}

// Verbatim is a type that keeps its JSON as it was written, like a decimal with a scale or an ordered map.
type Verbatim string

// MarshalJSON returns v.
func (v Verbatim) MarshalJSON() ([]byte, error) { return []byte(v), nil }

// UnmarshalJSON sets v.
func (v *Verbatim) UnmarshalJSON(text []byte) error {
	*v = Verbatim(text)
	return nil
}

// sealed has content that only its CBOR methods reach.
type sealed struct{ content string }

func (s sealed) MarshalCBOR() ([]byte, error)     { return cbor.Marshal(s.content) }
func (s *sealed) UnmarshalCBOR(data []byte) error { return cbor.Unmarshal(data, &s.content) }

type tagged struct {
	Renamed int `cbor:"r"`
	Hidden  int `json:"-" cbor:"h"`
}

var (
	moment = time.Unix(1e9, 5).UTC()

	price      = Half{"12.50", Verbatim("12.50")}
	bytesInAny = Half{"bytes-in-any", map[string]any{"scan": []byte("pdf")}}

	// halves has values that one codec has no simple form for, and similar ones that both have.
	halves = []Half{
		// Plain CBOR would change these.
		price,
		{"ordered-map", []Verbatim{`{"b":1,"a":2}`}},
		{"long-decimal", Verbatim("12345678901234567.89")},

		// JSON changes or rejects these.
		bytesInAny,
		{"time-in-any", []any{[]any{moment}}},
		{"keys-in-any", []any{map[any]any{int64(1): "a"}}},
		{"infinity", math.Inf(1)},
		{"cbor-methods", &sealed{"x"}},
		{"cbor-only-field", tagged{1, 2}},

		// Both codecs carry these.
		{"12.55", Verbatim("12.55")},
		{"numbers", []json.Number{"1.50", "123456789012345678901234567890"}},
		{"bytes", []byte("pdf")},
		{"time", moment},
		{"integer-keys", map[int]string{1: "a"}},
		{"plain-any", map[string]any{"a": []any{nil, true, int64(1), 1.0, "x"}}},
		{"cbor-names", tagged{Renamed: 1}},
		{"nil", (*sealed)(nil)},
	}
)

// Handwritten returns the values that [Pairs] combines with each other, and more with an unusual spelling.
func Handwritten() []Half {
	type withCost struct {
		Quantity json.Number
		Cost     json.Number `cbor:"-"`
	}
	return append(slices.Clone(halves), []Half{
		{"exponent", Verbatim("1.5E+3")},
		{"minus-0", Verbatim("-0.00")},
		{"escapes", Verbatim(`["\u003c","\u00e9","\/"]`)},
		{"repeated-key", json.RawMessage(`{"b":1,"a":1.50,"b":2}`)},
		{"decimal-in-any", map[string]any{"price": json.Number("19.90")}},
		{"json-only-field", withCost{"3", "2.50"}},
		{"whole-float", struct{ Ratio float64 }{1}},
	}...)
}

// Pairs returns all pairs of some handwritten values. It also pairs each generated specimen that both codecs carry with
// a decimal, and with bytes in an any.
func Pairs(seed uint64) (handwritten, generated []Pair) {
	for i, a := range halves {
		for _, b := range halves[i:] {
			handwritten = append(handwritten, Pair{a, b})
		}
	}
	for _, s := range All(seed) {
		_, carried := s.StandardJSON()
		dependsOnGoVersion := s.Type.Has("To", "Append")
		hasOneDirection := s.Type.Has("Reader", "Writer")
		mayInheritCBOR := s.Position == "embedded" && s.Type.Has("CBOR", "TextAsBytes")
		if !carried || dependsOnGoVersion || hasOneDirection || s.Position == "any" {
			continue
		}
		half := Half{fmt.Sprint(s), s.Value}
		generated = append(generated, Pair{half, price})
		if !mayInheritCBOR {
			generated = append(generated, Pair{bytesInAny, half})
		}
	}
	return handwritten, generated
}
