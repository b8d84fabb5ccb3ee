package gofunc_test

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/gofunc"
)

func TestPackableAsksUnlessAllResultsAreShort(t *testing.T) {
	for _, x := range []any{1, "", []int{}, json.RawMessage{}, codec.Value{}, map[string]any{}} {
		if gofunc.PackableOf(reflect.TypeOf(x)).WorthAsking() {
			t.Errorf("%T is packable", x)
		}
	}
	if gofunc.PackableOf(reflect.TypeFor[*struct{ Rows [][]float32 }]()) == nil {
		t.Error("nested floats are not packable")
	}
	var p gofunc.Packable
	for i, step := range []struct {
		asks bool
		size int
	}{{true, 10}, {false, 10}, {false, 1000}, {true, 10}, {true, 10}} {
		if p.WorthAsking() != step.asks {
			t.Errorf("call %d: want %t", i, step.asks)
		}
		p.Record(codec.Raw(nil, make([]byte, step.size)))
	}
}
