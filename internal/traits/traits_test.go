package traits_test

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/mpreg/mpreg/internal/traits"
)

type (
	folder struct {
		Files []*file
		Size  json.Number
	}
	file struct {
		Links map[string]folder
		Data  []byte
		Note  any `json:"-"`
	}
)

func TestRecursiveTypesShareTheirTraits(t *testing.T) {
	const want = traits.Number | traits.Irregular | traits.TextInJSON
	for _, x := range []any{folder{}, file{}, []*file{}, map[string]folder{}} { // the first builds the others
		if got := traits.Of(reflect.TypeOf(x)); got.All != want || got.Own != 0 {
			t.Errorf("%T: got all traits %b and own traits %b, want %b and none", x, got.All, got.Own, want)
		}
	}
}
