package traits_test

import (
	"reflect"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/traits"
)

type (
	folder struct {
		Files []*file
		Size  codec.Value
	}
	file struct {
		Links map[string]folder
		Data  struct{ hidden int }
		Note  any `json:"-"`
	}
)

func TestRecursiveTypesShareTheirTraits(t *testing.T) {
	const want = traits.Encoded | traits.Irregular | traits.Fieldless
	for _, x := range []any{folder{}, file{}, []*file{}, map[string]folder{}} { // the first builds the others
		if got := traits.Of(reflect.TypeOf(x)); got.All != want || got.Own != 0 {
			t.Errorf("%T: got all traits %b and own traits %b, want %b and none", x, got.All, got.Own, want)
		}
	}
}
