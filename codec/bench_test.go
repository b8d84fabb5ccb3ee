package codec_test

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg/codec"
)

type echo struct {
	Name string    `json:"name"`
	N    int       `json:"n"`
	Data [100]byte `json:"data"`
}

// record has what structs of real programs have.
type record struct {
	ID    int       `json:"id"`
	Name  string    `json:"name,omitempty"`
	Email *string   `json:"email"`
	Tags  []string  `json:"tags,omitempty"`
	Since time.Time `json:"since,omitzero"`
	Owner *owner    `json:"owner,omitempty"`
}

type owner struct {
	Name  string  `json:"name"`
	Score float64 `json:"score,omitempty"`
}

var (
	benchEcho   = &echo{Name: "a name", N: 42}
	benchRecord = &record{
		ID: 12345, Name: "something", Email: new("me@example.com"), Tags: []string{"a", "b", "c"},
		Since: time.Date(2024, 2, 29, 12, 0, 0, 0, time.UTC), Owner: &owner{"somebody", 0.75},
	}
	benchTree = map[string]any{
		"id": int64(12345), "name": "something", "score": 0.75, "tags": []any{"a", "b", "c"},
		"nested": map[string]any{"ok": true, "none": nil, "list": []any{int64(1), 2.5, "three"}},
	}
)

func BenchmarkAppend(b *testing.B) {
	for _, c := range codecs {
		for _, bench := range []struct {
			name string
			v    any
		}{
			{"int", 123456}, {"float", 1.5}, {"string", "a string of some length"}, {"struct", benchEcho}, {"record", benchRecord}, {"tree", benchTree},
			{"value", encode(b, c, benchTree)}, {"matrix", [][]float64{{1, 2, 3}, {4, 5, 6}}},
		} {
			b.Run(c.Name()+"/"+bench.name, func(b *testing.B) {
				buf := make([]byte, 0, 4096)
				b.ReportAllocs()
				for b.Loop() {
					if _, err := c.Append(buf, bench.v); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}

func BenchmarkDecode(b *testing.B) {
	for _, c := range codecs {
		var (
			n int
			f float64
			s string
			x any
			e echo
			r record
			v codec.Value
			h struct {
				Score  float64        `json:"score"`
				Nested map[string]any `json:"nested"`
			}
		)
		for _, bench := range []struct {
			name string
			data []byte
			dst  any
		}{
			{"int", encode(b, c, 123456).Bytes(), &n},
			{"float", encode(b, c, 1.5).Bytes(), &f},
			{"string", encode(b, c, "a string of some length").Bytes(), &s},
			{"struct", encode(b, c, benchEcho).Bytes(), &e},
			{"record", encode(b, c, benchRecord).Bytes(), &r},
			{"tree", encode(b, c, benchTree).Bytes(), &x},
			{"value", encode(b, c, benchTree).Bytes(), &v},
			{"struct with any", encode(b, c, benchTree).Bytes(), &h},
		} {
			b.Run(c.Name()+"/"+bench.name, func(b *testing.B) {
				b.ReportAllocs()
				b.SetBytes(int64(len(bench.data)))
				dst := reflect.ValueOf(bench.dst).Elem()
				for b.Loop() {
					dst.SetZero() // a slice that is there would be decoded into
					if err := c.Decode(bench.data, bench.dst); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}

// order is about 2 kB of nested structs and a map.
type order struct {
	ID     int64
	Bill   owner
	Items  []orderItem
	Labels map[string]string
}

type orderItem struct {
	SKU, Title string
	Quantity   int
	Price      float64
	Tags       []string
}

// BenchmarkPayload measures what each side of a call does with a typical value.
func BenchmarkPayload(b *testing.B) {
	r := rand.New(rand.NewPCG(1, 2))
	floats, doubles, ints := make([]float32, 1<<16), make([]float64, 1<<16), make([]int32, 1<<16)
	for i := range floats {
		floats[i], doubles[i], ints[i] = float32(r.NormFloat64()), r.NormFloat64(), r.Int32N(50_000)
	}
	item := orderItem{"SKU-100000", "Stainless steel bottle, 750 ml", 3, 19.99, []string{"kitchen", "outdoor"}}
	small := order{1, owner{"somebody", 0.75}, slices.Repeat([]orderItem{item}, 16), map[string]string{"channel": "web", "tier": "gold"}}
	for _, c := range codecs {
		for _, bench := range []struct {
			name string
			v    any
		}{
			{"float32s", floats}, {"float64s", doubles}, {"int32s", ints}, {"bytes", make([]byte, 256<<10)},
			{"order", small}, {"orders", slices.Repeat([]order{small}, 200)}, {"maps", sampleOrder},
		} {
			v := encode(b, c, bench.v)
			b.Run(c.Name()+"/"+bench.name+"/encode", func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					encode(b, c, bench.v)
				}
			})
			b.Run(c.Name()+"/"+bench.name+"/decode", func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					if err := v.DecodeArgument(reflect.New(reflect.TypeOf(bench.v)).Interface()); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}

func BenchmarkFind(b *testing.B) {
	for _, c := range codecs {
		data := encode(b, c, benchTree).Bytes()
		b.Run(c.Name(), func(b *testing.B) {
			b.ReportAllocs()
			b.SetBytes(int64(len(data)))
			for b.Loop() {
				if _, _, ok := c.(codec.Walker).Find(data, "nested", "list", "2"); !ok {
					b.Fatal("not found")
				}
			}
		})
	}
}

func BenchmarkStrings(b *testing.B) {
	for name, data := range map[string][]byte{
		"tree": encode(b, codec.JSON{}, benchTree).Bytes(),
		"long": encode(b, codec.JSON{}, []any{strings.Repeat("text ", 20_000)}).Bytes(),
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			b.SetBytes(int64(len(data)))
			for b.Loop() {
				for span := range (codec.JSON{}).Strings(data) {
					if span.End > len(data) {
						b.Fatal(span)
					}
				}
			}
		})
	}
}

func BenchmarkTranscode(b *testing.B) {
	v := encode(b, codec.JSON{}, benchTree)
	b.ReportAllocs()
	for b.Loop() {
		if _, err := v.In(codec.CBOR{}); err != nil {
			b.Fatal(err)
		}
	}
}
