package contract_test

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/registry/contract"
)

// A fork doubles the occurrences of T. Those of fork32 cannot all be visited.
type (
	fork[T any] struct {
		A *T
		B []T
	}
	fork4[T any]  = fork[fork[fork[fork[T]]]]
	fork16[T any] = fork4[fork4[fork4[fork4[T]]]]
	fork32[T any] = fork16[fork16[T]]
	leaf[T any]   struct {
		ID T `validate:"required"`
	}
)

// A model refers to eight others, and each of those to all the rest. T is the type of one field of the last.
type (
	model[Self, T any] struct {
		Own Self
		M1  *model[[1]bool, T]
		M2  *model[[2]bool, T]
		M3  []model[[3]bool, T]
		M4  map[string]model[[4]bool, T]
		M5  *model[[5]bool, T]
		M6  *model[[6]bool, T]
		M7  *model[[7]bool, T]
		M8  *model[leaf[T], T]
	}
	linked[T any] = model[bool, T]
)

func echo[T any]() reflect.Type { return reflect.TypeFor[func(context.Context, T) (T, error)]() }

func savedContract(t testing.TB, d *contract.Description) *contract.Contract {
	t.Helper()
	c, err := contract.FromDescription(d, nil)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestSharedStructs(t *testing.T) {
	for _, c := range []struct {
		before, after reflect.Type
		path          string
	}{
		{echo[linked[int]](), echo[linked[string]](), ".M8.Own.ID"},
		{echo[fork32[leaf[int]]](), echo[fork32[leaf[string]]](), strings.Repeat(".A", 32) + ".ID"},
	} {
		before, after := describe(t, c.before), describe(t, c.after)
		if size := len(before.Params[0]) + len(before.Result); size > 32<<10 {
			t.Errorf("the schemas take %d bytes", size)
		}
		for _, want := range []*contract.Contract{savedContract(t, before), fromType(t, c.before)} {
			if got := want.Compare(before).Differences; got != nil {
				t.Errorf("without a change: %q", got)
			}
			got := want.Compare(after).Differences
			if len(got) != 2 || got[0].Field != "args[0]"+c.path || got[1].Field != "result"+c.path {
				t.Errorf("got %q, want one difference at %s in each direction", got, c.path)
			}
		}
	}
}

// A struct moves to $defs when it gets a second place.
func TestSharedAndInlineStructsAgree(t *testing.T) {
	type tree struct {
		Part leaf[int]
	}
	type grown struct {
		Extra *fork16[leaf[int]] `json:",omitempty"`
		Next  *grown
		Part  leaf[int]
	}
	small, large := describe(t, echo[*tree]()), describe(t, echo[*grown]())
	if strings.Contains(string(small.Result), "$ref") || !strings.Contains(string(large.Result), "$ref") {
		t.Fatal("want shared structs in only the large schema")
	}
	for _, want := range []*contract.Contract{savedContract(t, small), fromType(t, echo[*tree]())} {
		if got := want.Compare(large).Differences; got != nil {
			t.Errorf("an added field: %q", got)
		}
	}
}

func TestSharedSchemaAllowsItsValues(t *testing.T) {
	var s jsonschema.Schema
	if err := json.Unmarshal(describe(t, echo[linked[int]]()).Result, &s); err != nil {
		t.Fatal(err)
	}
	resolved, err := s.Resolve(nil)
	if err != nil {
		t.Fatal(err)
	}
	text, _ := json.Marshal(linked[int]{M1: &model[[1]bool, int]{M2: new(model[[2]bool, int]), M3: make([]model[[3]bool, int], 1)}})
	var value any
	if err := json.Unmarshal(text, &value); err != nil {
		t.Fatal(err)
	}
	if err := resolved.Validate(value); err != nil {
		t.Error(err)
	}
}

// nestedLists describes a function that takes lists of the given depth around item.
func nestedLists(depth int, item string) *contract.Description {
	schema := strings.Repeat(`{"type":"array","items":`, depth) + item + strings.Repeat("}", depth)
	return &contract.Description{Params: []json.RawMessage{[]byte(schema)}}
}

// Any of the enclosing lists might be what the innermost value repeats.
func TestNestedLists(t *testing.T) {
	saved := savedContract(t, nestedLists(100, "true"))
	if got := saved.Compare(nestedLists(200, `{"type":"integer"}`)).Differences; len(got) != 1 {
		t.Errorf("got %q, want one difference", got)
	}
	if got := saved.Compare(nestedLists(200, "true")).Differences; got != nil {
		t.Errorf("got %q for a recursive list that is cut later", got)
	}
}

func BenchmarkNestedLists(b *testing.B) {
	for _, depth := range []int{10, 100} {
		b.Run(fmt.Sprintf("depth=%d", depth), func(b *testing.B) {
			saved, provider := savedContract(b, nestedLists(depth, "true")), nestedLists(2*depth, `{"type":"integer"}`)
			b.ReportAllocs()
			for b.Loop() {
				saved.Compare(provider)
			}
		})
	}
}

func BenchmarkDescribe(b *testing.B) {
	run := func(name string, fn any) {
		b.Run(name, func(b *testing.B) {
			var r mpreg.Registry
			if err := r.Register("f", fn); err != nil {
				b.Fatal(err)
			}
			b.ReportAllocs()
			for b.Loop() {
				r.Describe("f")
			}
		})
	}
	run("levels=4", func() (x fork4[int]) { return x })
	run("levels=40", func() (x fork32[fork4[fork4[int]]]) { return x })
	run("linked=9", func() (x linked[int]) { return x })
}
