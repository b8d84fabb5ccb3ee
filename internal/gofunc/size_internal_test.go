package gofunc

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/mpreg/mpreg/codec"
)

func TestSizer(t *testing.T) {
	type row struct {
		Name   string
		Hidden []byte `json:"-"`
		Any    any
		Next   *row
	}
	type pointer *pointer
	type Named struct{ Name string }
	type embeds struct{ *Named }
	cycle := &row{Name: "abc"}
	cycle.Next = cycle
	for _, tt := range []struct {
		value any
		want  int64 // -1 if there is no sizer
	}{
		{1, -1},
		{struct{ N int }{}, -1},
		{pointer(nil), -1},
		{json.RawMessage("{}"), -1}, // its method may need a lock
		{make([]byte, 1000), 1000},
		{map[int]bool{1: true, 2: true}, 2},
		{codec.Raw(nil, make([]byte, 1000)), 1000},
		{[]row{{Name: "12345", Hidden: make([]byte, 1000), Any: "6789"}, {}, {}}, 30},
		{embeds{}, 0},
		{cycle, 6},
	} {
		got := int64(-1)
		if size := newSizer(reflect.TypeOf(tt.value), nil, maxSizeDepth); size != nil {
			got = size(reflect.ValueOf(tt.value))
		}
		if got != tt.want {
			t.Errorf("%T: got %d, want %d", tt.value, got, tt.want)
		}
	}
}
