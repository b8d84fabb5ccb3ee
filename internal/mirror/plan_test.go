package mirror_test

import (
	"reflect"
	"testing"

	"github.com/mpreg/mpreg/internal/mirror"
)

type (
	onlyEncoder struct{ _ int }
	onlyDecoder struct{ _ int }
)

func (onlyEncoder) MarshalBinary() ([]byte, error) { return nil, nil }
func (*onlyDecoder) UnmarshalBinary([]byte) error  { return nil }

// A plan for any of these would crash its first conversion, or put a value into the wrong field.
func TestMirrorsOfAnotherFormAreStale(t *testing.T) {
	type (
		Base  struct{ A int }
		count int
		box   struct{ Value []int }
	)
	renamed := typeOf[struct{ Other struct{ A int } }]()
	for name, c := range map[string][2]reflect.Type{
		"lost UnmarshalBinary":       {typeOf[onlyEncoder](), typeOf[[]byte]()},
		"lost MarshalBinary":         {typeOf[onlyDecoder](), typeOf[[]byte]()},
		"list became map":            {typeOf[map[int]int](), typeOf[[]int]()},
		"named struct became list":   {typeOf[[]int](), typeOf[box]()},
		"unnamed struct became list": {typeOf[[]int](), typeOf[struct{ A, B []int }]()},
		"embedded unexported scalar": {typeOf[struct{ count }](), typeOf[struct{ Count int }]()},
		"other embedded struct":      {typeOf[struct{ Base }](), renamed},
		"no longer embedded":         {typeOf[struct{ base Base }](), renamed},
		"element of array":           {typeOf[[1]int](), typeOf[[1]string]()},
	} {
		if _, err := mirror.PlanFor(c[0], c[1]); err == nil {
			t.Errorf("%s: %v fits %v", name, c[0], c[1])
		}
	}
}

func TestOnlyMirrorsHaveAnOrigin(t *testing.T) {
	type tagged struct {
		A int `mirrors:"other"`
	}
	for typ, want := range map[reflect.Type]string{typeOf[pairMirror](): "example.com/shop.pair", typeOf[tagged](): "", typeOf[int](): ""} {
		if got := mirror.Origin(typ); got != want {
			t.Errorf("Origin(%v) = %q, want %q", typ, got, want)
		}
	}
}
