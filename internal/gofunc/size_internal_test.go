package gofunc

import (
	"reflect"
	"testing"

	"github.com/mpreg/mpreg/codec"
)

func TestEstimateSize(t *testing.T) {
	type row struct {
		Name   string
		hidden []byte
		Next   *row
	}
	cycle := &row{Name: "abc"}
	cycle.Next = cycle
	for _, tt := range []struct {
		value    any
		min, max int64
	}{
		{nil, 1, 1},
		{make([]byte, 1000), 1000, 1000},
		{map[int]bool{1: true, 2: true}, 2, 2},
		{codec.Raw(nil, make([]byte, 1000)), 1000, 1010},
		{[]row{{Name: "123456789", hidden: make([]byte, 1000)}, {}, {}}, 30, 30},
		{cycle, 3, 20},
	} {
		if got := estimateSize(reflect.ValueOf(tt.value), maxSizeDepth); got < tt.min || got > tt.max {
			t.Errorf("%T: got %d, want %d to %d", tt.value, got, tt.min, tt.max)
		}
	}
}
