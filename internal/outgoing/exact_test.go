package outgoing_test

import (
	"encoding/json"
	"math"
	"reflect"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/generated"
	"github.com/mpreg/mpreg/internal/outgoing"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/wire"
)

// JSON has no infinity and no bytes, and CBOR has no white space.
func TestGeneratedValueKeepsItsMarksInCBOR(t *testing.T) {
	type upload struct {
		Bodies []json.RawMessage
		Kept   *json.RawMessage
		Twice  **[]int
		Limit  float64
		Scan   []byte
	}
	sent := upload{
		Bodies: []json.RawMessage{[]byte(`{"b":1.50,"a":2}`), []byte(" [1, 2]\n"), []byte("null"), {}, nil},
		Kept:   new(json.RawMessage), Twice: new(new([]int)), Limit: math.Inf(1), Scan: []byte{1},
	}
	form := generated.NewForm(nil, nil)
	v, err := outgoing.Encode(codec.CBOR{}, new(generated.In).Of(form, reflect.ValueOf(sent)))
	testkit.Must(t, err)
	var typed upload
	if err := wire.InForm(v, form).Decode(&typed); err != nil || !reflect.DeepEqual(typed, sent) {
		t.Errorf("got %#v and error %v, want %#v", typed, err, sent)
	}
	want := map[string]any{
		"Bodies": []any{map[string]any{"b": 1.5, "a": int64(2)}, []any{int64(1), int64(2)}, nil, nil, nil},
		"Kept":   nil, "Twice": nil, "Limit": math.Inf(1), "Scan": []byte{1},
	}
	if got, err := v.Any(); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("an any got %v and error %v, want %v", got, err, want)
	}
}
