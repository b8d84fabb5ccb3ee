package codec

import (
	"reflect"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestFastPathNil: a nil slice, which is written as null, does not leave the whole value
// to the library.
func TestFastPathNil(t *testing.T) {
	type part struct {
		A []byte
		B []float64
		C []string
	}
	data, err := CBOR{}.Append(nil, part{B: []float64{1}})
	if err != nil {
		t.Fatal(err)
	}
	got := part{A: []byte("old"), C: []string{"old"}}
	if !fastTypeOf(reflect.TypeFor[part]()).decodeCBOR(data, reflect.ValueOf(&got).Elem()) {
		t.Error("it is left to the library")
	}
	if diff := cmp.Diff(part{B: []float64{1}}, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}
