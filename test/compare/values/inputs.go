package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/apipb"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/mpreg/mpreg/internal/testkit/specimen"
)

const longDecimal = "12345678901234567890.1234567890"

// values are sent alone, and beside each of the neighbors. A name has no spaces.
var values = map[string]value{
	"decimal":           of(specimen.Verbatim("12.55")),
	"decimal-scaled":    of(specimen.Verbatim("12.50")),
	"decimal-whole":     of(specimen.Verbatim("12.00")),
	"decimal-long":      of(specimen.Verbatim(longDecimal)),
	"decimal-tiny":      of(specimen.Verbatim("0.000000010")),
	"decimal-exponent":  of(specimen.Verbatim("1.5E+3")),
	"decimal-huge":      of(specimen.Verbatim("1e400")),
	"decimal-minus-0":   of(specimen.Verbatim("-0.00")),
	"decimal-in-any":    of(map[string]any{"price": specimen.Verbatim("12.50")}),
	"decimal-in-reader": of(invoice{[]byte("pdf"), "12.50"}),
	"decimal-unread":    of(writeOnly{"12.50"}),
	"map-ordered":       of(specimen.Verbatim(`{"z":1,"a":2}`)),
	"map-of-decimals":   of(specimen.Verbatim(`{"pen":2,"apple":1.50}`)),
	"map-repeated-key":  of(specimen.Verbatim(`{"a":1,"a":2}`)),
	"map-cents-keys":    of(map[cents]int{200: 2}),
	"map-nil":           of(map[string]int(nil)),
	"text-escaped":      of(specimen.Verbatim(`"\u003cb\u003e"`)),
	"text-unicode":      of("é\u2028<\x00😀"),
	"text-invalid":      of("a\xffb"),
	"number":            of(json.Number("7.10")),
	"number-long":       of(json.Number(longDecimal)),
	"raw":               of(json.RawMessage(`{"z":12.50,"a":2}`)),
	"raw-long":          of(json.RawMessage(`[` + longDecimal + `]`)),
	"big-int":           of(new(big.Int).Lsh(big.NewInt(-3), 90)),
	"big-float":         of(big.NewFloat(1.25)),
	"int-min":           of(int64(math.MinInt64)),
	"uint-max":          of(uint64(math.MaxUint64)),
	"float-whole":       of(2.0),
	"float32":           of(float32(0.1)),
	"floats":            of([]float64{0.5, -1, 1e21}),
	"floats32":          of([]float32{0.1, 2}),
	"slice-nil":         of([]string(nil)),
	"bytes-empty":       of([]byte{}),
	"byte-array":        of([3]byte{1, 2, 255}),
	"duration":          of(90 * time.Second),
	"time-zero":         of(time.Time{}),
	"time-zoned":        of(time.Date(2024, 3, 4, 9, 0, 0, 5, time.FixedZone("", 8*3600))),
	"address":           of(netip.MustParseAddr("::1")),
	"quoted-in-reader":  of(account{5}),
	"inherited-cbor":    of(derived{base{1}, "note"}),
	"proto":             of(&apipb.Method{Name: "m", RequestStreaming: true}),
	"proto-value":       of(structpb.NewNumberValue(1.5)),
}

// loneValues are sent only alone, because they are large or resemble a neighbor.
var loneValues = map[string]value{
	"bytes-alone":  of([]byte("\x00\xffa")),
	"nan-alone":    of(math.NaN()),
	"bytes-large":  of(bytes.Repeat([]byte("\x00\xffa"), 24<<10)),
	"text-large":   of(strings.Repeat("é<a", 18<<10)),
	"floats-large": of(slices.Repeat([]float64{0.5, -1, 1e21}, 1<<10)),
}

// neighbors share a struct with a value, and so its codec. Most have another form in JSON than in CBOR.
var neighbors = map[string]any{
	"int":          1,
	"bytes":        []byte("jpeg"),
	"time":         time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC),
	"nan":          math.NaN(),
	"text-in-any":  []any{"x"},
	"bytes-in-any": []any{[]byte("jpeg")},
	"invalid-text": "\xff",
}

// retyped are sent to receivers that declare other types than the sender. Each is sent alone, and beside bytes and a time.
var retyped = map[string]struct{ sent, declared any }{
	"quantity-as-int":     {priced[json.Number]{"12.50", "3"}, priced[int]{"12.50", 3}},
	"quantity-as-string":  {priced[json.Number]{"12.50", "3"}, priced[string]{"12.50", "3"}},
	"quantities-as-float": {[]priced[json.Number]{{"1.25", "2"}, {"12.50", "0.5"}}, []priced[float64]{{"1.25", 2}, {"12.50", 0.5}}},
}

// An input is a value or a pair of values.
type input struct {
	names     []string // of the value, or of both halves of the pair
	sent      any
	declared  any         // has the type that a typed receiver declares
	static    *staticType // nil unless the input is a value of this file, alone
	generated bool        // there are thousands of these, so each takes only some routes
	tagged    bool        // it is generated, but has every codec and path, because no handwritten input varies its tags
	retyped   bool        // its receiver declares other types, which only a Go function can
}

// id identifies the input between processes. An index would not, because the specimens depend on the version of Go.
func (in input) id() string { return strings.Join(in.names, "+") }

func (in input) isPair() bool { return len(in.names) == 2 }

// subjects returns the words that name the outcome of each half. The halves are compared separately, so that an accepted
// difference in one cannot hide a regression in the other.
func (in input) subjects() []string {
	if !in.isPair() {
		return []string{"value=" + in.names[0]}
	}
	a, b := in.names[0], in.names[1]
	return []string{"value=" + a + " beside=" + b + " half=A", "value=" + b + " beside=" + a + " half=B"}
}

func pairInput(p specimen.Pair, generated bool) input {
	value := p.Value()
	return input{names: []string{p.A.Name, p.B.Name}, sent: value, declared: value, generated: generated}
}

// inputs has all inputs by ID.
var inputs = func() map[string]input {
	byID := make(map[string]input)
	for _, in := range slices.Concat(ownInputs(), retypedInputs(), specimenInputs()) {
		if _, taken := byID[in.id()]; taken {
			panic("two inputs have the name " + in.id())
		}
		byID[in.id()] = in
	}
	return byID
}()

func ownInputs() (all []input) {
	for name, v := range loneValues {
		all = append(all, v.input(name))
	}
	for name, v := range values {
		all = append(all, v.input(name))
		for neighborName, neighbor := range neighbors {
			pair := specimen.Pair{A: specimen.Half{Name: name, Value: v.value}, B: specimen.Half{Name: neighborName, Value: neighbor}}
			all = append(all, pairInput(pair, false))
		}
	}
	return all
}

func retypedInputs() (all []input) {
	for name, v := range retyped {
		all = append(all, input{names: []string{name}, sent: v.sent, declared: v.declared, retyped: true})
		for _, neighbor := range []string{"bytes", "time"} {
			beside := func(x any) any {
				return specimen.Pair{A: specimen.Half{Value: x}, B: specimen.Half{Value: neighbors[neighbor]}}.Value()
			}
			all = append(all, input{names: []string{name, neighbor}, sent: beside(v.sent), declared: beside(v.declared), retyped: true})
		}
	}
	return all
}

func specimenInputs() (all []input) {
	handwritten, generated := specimen.Pairs(0)
	for _, p := range handwritten {
		all = append(all, pairInput(p, false))
	}
	for _, p := range generated {
		all = append(all, pairInput(p, true))
	}
	for _, s := range specimen.AllTagged() {
		all = append(all, input{names: []string{s.Name}, sent: s.Value, declared: s.Value, generated: true, tagged: true})
	}
	for seed := range uint64(2) {
		for _, s := range specimen.All(seed) {
			if !s.Type.Has("To", "Append") { // only Go 1.27 has those methods
				name := fmt.Sprint(s, "/", seed)
				all = append(all, input{names: []string{name}, sent: s.Value, declared: s.Want, generated: true})
			}
		}
	}
	return all
}

// halves returns the halves of a pair as inputs of their own, for a route that takes the pair apart.
func (in input) halves() (a, b input) {
	pair := reflect.ValueOf(in.declared)
	a = input{names: in.names[:1], declared: pair.Field(0).Interface()}
	b = input{names: in.names[1:], declared: pair.Field(1).Interface()}
	return a, b
}
