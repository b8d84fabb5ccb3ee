package route_test

import (
	"encoding/json"
	"testing"

	"github.com/mpreg/mpreg/internal/route"
)

func TestDeclaredInput(t *testing.T) {
	for schema, want := range map[string]route.InputParam{
		`{"type":"string","x-input":"bytes"}`:                                                     {Position: 1, Bytes: true, Reader: true},
		`{"type":"array","items":{"type":"string"},"x-input":"items"}`:                            {Position: 1},
		`{"type":"array","items":{"type":"string","contentEncoding":"base64"},"x-input":"items"}`: {Position: 1, Bytes: true},
	} {
		params := []json.RawMessage{[]byte(`{"type":"string"}`), []byte(schema)}
		shape := route.Shape{}.WithInput(route.DeclaredInput(params, false))
		if got, ok := shape.Input(); !ok || got != want || !shape.WantsString(0) || shape.WantsString(1) {
			t.Errorf("%s: got %+v, want %+v", schema, got, want)
		}
	}
}
