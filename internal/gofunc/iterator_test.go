package gofunc_test

import (
	"context"
	"encoding/json"
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/gofunc"
)

// keeper is a caller that keeps the items of a stream as it gets them.
type keeper struct {
	caller
	items []codec.Value
}

func (*keeper) Opened()          {}
func (*keeper) TakesItems() bool { return true }
func (*keeper) FromExact() bool  { return false }
func (*keeper) TakesPatch() bool { return false }

func (k *keeper) Emit(_ context.Context, item codec.Value) error {
	k.items = append(k.items, gofunc.Retain(item))
	return nil
}

// relay passes a JSON list through fn, which returns its input stream, and returns the items as a list.
func relay(t *testing.T, fn any, list string) string {
	t.Helper()
	k := new(keeper)
	if _, err := newFunc(t, fn).Call(t.Context(), []codec.Value{codec.Raw(nil, []byte(list))}, nil, k); err != nil {
		t.Fatalf("%T: %v", fn, err)
	}
	var items []string
	for _, item := range k.items {
		items = append(items, string(item.Bytes()))
	}
	return "[" + strings.Join(items, ",") + "]"
}

// delayed yields its input only after it has read all of it, which shows any memory that items share.
func delayed[T any](in iter.Seq2[T, error]) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		var items []T
		for item, err := range in {
			if err != nil {
				yield(item, err)
				return
			}
			items = append(items, item)
		}
		for _, item := range items {
			yield(item, nil)
		}
	}
}

// selfPointer keeps its own address when it is decoded.
type selfPointer struct {
	text string
	self *selfPointer
}

func (p *selfPointer) UnmarshalText(text []byte) error {
	*p = selfPointer{string(text), p}
	return nil
}

func (p selfPointer) MarshalText() ([]byte, error) { return []byte(p.self.text), nil }

func TestIteratorsOfEveryShape(t *testing.T) {
	type (
		namedSeq   func(func(int, error) bool)
		namedYield func(int, error) bool
		partial    struct {
			A []int `json:"a,omitempty"`
			B int   `json:"b,omitempty"`
		}
	)
	for _, tt := range []struct {
		fn   any
		list string
	}{
		{delayed[string], `["a","","b"]`},
		{delayed[[]byte], `["YWJj",null,"ZGVm"]`},
		{delayed[int], `[1,0,2]`},
		{delayed[int64], `[1,0,2]`},
		{delayed[float64], `[1.5,2.0]`},
		{delayed[any], `[1,null,{"a":1},{"b":2}]`},
		{delayed[map[string]any], `[{"a":1},{"b":2},null]`},
		{delayed[json.RawMessage], `[[1,2],[3]]`},
		{delayed[codec.Value], `[[1,2],null,3]`},
		{delayed[partial], `[{"a":[1,2],"b":3},{"a":[4]},{}]`},
		{delayed[*partial], `[{"b":1},{"b":2}]`},
		{delayed[selfPointer], `["a","b"]`},
		{func(in namedSeq) namedSeq { return in }, `[1,2]`},
		{func(in func(namedYield)) func(namedYield) { return in }, `[1,2]`},
	} {
		if got := relay(t, tt.fn, tt.list); got != tt.list {
			t.Errorf("%T: got %s, want %s", tt.fn, got, tt.list)
		}
	}
}

func TestItemsOfChangingSizeStayIntact(t *testing.T) {
	var items []string
	for _, size := range []int{0, 3, 40, 4090, 4100, 1, 5000, 2} {
		for _, c := range "abcdefghijklmnopqrstuvwxyz" {
			items = append(items, strings.Repeat(string(c), size))
		}
	}
	list, err := json.Marshal(slices.Repeat(items, 2))
	if err != nil {
		t.Fatal(err)
	}
	if got := relay(t, delayed[string], string(list)); got != string(list) {
		t.Errorf("got %.300s, want %.300s", got, list)
	}
}
