package mpreg_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// TestPutIntoNil checks that a place inside a nil value is an error, and one inside an empty map is not.
func TestPutIntoNil(t *testing.T) {
	for _, own := range []codec.Codec{codec.JSON{}, codec.CBOR{}, careless{}} {
		s := nodetest.Serve(t, mpreg.Config{}, mpreg.WithCodec(own))
		c := nodetest.Connect(t, s.URL(), mpreg.WithCodec(own))
		put := func(arg any, place string) error {
			r := mpreg.NewRequest()
			r.Add("echo", arg).Put(place, r.Add("echo", 1))
			_, err := c.Do(t.Context(), r)
			return err
		}
		for _, row := range []struct {
			arg   any
			place string
		}{
			{nil, "a"},
			{map[string]int(nil), "a"},
			{(*putOptions)(nil), "lang"},
			{[]int(nil), "/args/0/0"},
			{putOptions{}, "/args/0/sizes/0"},
			{map[string]map[string]int{"a": nil}, "/args/0/a/b"},
			{[]*putPicture{nil}, "/args/0/0/width"},
			{putOptions{}, "/args/0/thumb/name/deeper"},
			{mpreg.Kwargs{"a": map[string]int(nil)}, "/kwargs/a/b"},
			{mpreg.Kwargs{"a": nil}, "/kwargs/a/b"},
		} {
			if err := put(row.arg, row.place); !errors.Is(err, mpreg.InvalidArgument) || !strings.Contains(err.Error(), "Put(") {
				t.Errorf("%s: %s in %#v: got %v", own.Name(), row.place, row.arg, err)
			}
		}
		testkit.Must(t, put(map[string]map[string]int{"a": {}}, "/args/0/a/b"))
	}
}
