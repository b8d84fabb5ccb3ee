package changes_test

import (
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/mpreg/mpreg/internal/changes"
)

// wantDirectResult checks that a method has the same effect on a value in a remote call as in a direct call.
func wantDirectResult[T any](t *testing.T, newValue func() T, method func(*T)) {
	t.Helper()
	got, want := newValue(), newValue()
	call(t, &got, method)
	if method(&want); !reflect.DeepEqual(got, want) {
		t.Errorf("%T: got %+v, want %+v", got, got, want)
	}
}

// inEachContainer edits a part of an element, wherever that may be. A map is special, because it returns copies.
func inEachContainer[T any](t *testing.T, newElem func() T, edit func(*T)) {
	t.Helper()
	editEntry := func(entries map[string]T) {
		elem := entries["a"]
		edit(&elem)
		entries["a"] = elem
	}
	newMap := func() map[string]T { return map[string]T{"a": newElem(), "b": newElem()} }
	wantDirectResult(t, newElem, edit)
	wantDirectResult(t, func() []T { return []T{newElem(), newElem()} }, func(v *[]T) { edit(&(*v)[1]) })
	wantDirectResult(t, func() [2]T { return [2]T{newElem(), newElem()} }, func(v *[2]T) { edit(&v[1]) })
	wantDirectResult(t, newMap, func(v *map[string]T) { editEntry(*v) })
	wantDirectResult(t, func() map[int]map[string]T { return map[int]map[string]T{1: newMap()} },
		func(v *map[int]map[string]T) { editEntry((*v)[1]) })
}

func TestEditsOfEachKindOfElementArrive(t *testing.T) {
	inEachContainer(t, func() int { return 1 }, func(v *int) { *v = 2 })
	inEachContainer(t, func() string { return "a" }, func(v *string) { *v = "b" })
	inEachContainer(t, func() float64 { return 1 }, func(v *float64) { *v = 2 })
	inEachContainer(t, func() [2]int { return [2]int{1, 2} }, func(v *[2]int) { v[1] = 3 })
	inEachContainer(t, func() [1][2]int { return [1][2]int{{1, 2}} }, func(v *[1][2]int) { v[0][1] = 3 })
	inEachContainer(t, func() [1]item { return [1]item{{1, "kept"}} }, func(v *[1]item) { v[0].ID = 2 })
	inEachContainer(t, func() [1]*int { return [1]*int{} }, func(v *[1]*int) { v[0] = new(1) })
	inEachContainer(t, func() item { return item{1, "kept"} }, func(v *item) { v.ID = 2 })
	inEachContainer(t, func() *item { return &item{1, "kept"} }, func(v **item) { (*v).ID = 2 })
	inEachContainer(t, func() []int { return []int{1, 2} }, func(v *[]int) { (*v)[1] = 3 })
	inEachContainer(t, func() []int { return []int{1, 2} }, func(v *[]int) { *v = (*v)[:1] })
	inEachContainer(t, func() any { return []any{"a"} }, func(v *any) { (*v).([]any)[0] = "b" })
	inEachContainer(t, func() counter { return counter{1} }, func(v *counter) { v.n++ })
}

func TestNaNDiffersFromNumbers(t *testing.T) {
	for _, c := range [][2]float64{{1, math.NaN()}, {math.NaN(), 1}} {
		if got := changesOf(t, []float64{c[0]}, func(v []float64) { v[0] = c[1] }); got == nil {
			t.Errorf("the change from %v to %v is not reported", c[0], c[1])
		}
	}
}

// The caller would write to memory that the method has left alone, and that other goroutines may be reading.
func TestOnlyChangedPartsAreReported(t *testing.T) {
	type (
		parts struct {
			Text  string
			Ratio float64
			Any   any
			Next  *int
			Count counter
		}
	)
	m := func() *parts { return &parts{"text", 0.5, []any{[]any{"a"}}, new(1), counter{1}} }
	items := func() []*item { return []*item{{ID: 1}, {ID: 2}, {ID: 3}} }
	for name, c := range map[string][2][]changes.Path{
		"nothing":       {changesOf(t, m(), func(*parts) {}), nil},
		"list in any":   {changesOf(t, m(), func(p *parts) { p.Any = "text" }), {{"1", "*", "Any"}}},
		"swap":          {changesOf(t, items(), func(v []*item) { v[0], v[1] = v[1], v[0] }), {{"1", "0=1"}, {"1", "1=0"}}},
		"edited struct": {changesOf(t, []item{{ID: 1}, {ID: 2}}, func(v []item) { v[1].ID = 0 }), {{"1", "1", "ID"}}},
	} {
		if !reflect.DeepEqual(c[0], c[1]) {
			t.Errorf("%s: got %q, want %q", name, c[0], c[1])
		}
	}
}

func TestUnsentFieldsOfEqualStructsMoveOnce(t *testing.T) {
	wantDirectResult(t, func() []item { return []item{{1, "a"}, {1, "b"}, {2, "c"}, {2, "d"}} },
		func(v *[]item) { *v = slices.Concat((*v)[2:], (*v)[:2]) })
}

// A struct whose zero field has been filled in may then equal its neighbor's former value.
func TestFillingInFieldsMovesNothing(t *testing.T) {
	type row struct {
		A, B  int
		Local string `mpreg:"-"`
	}
	wantDirectResult(t, func() []row { return []row{{0, 0, "a"}, {1, 0, "b"}, {1, 1, "c"}} },
		func(v *[]row) { (*v)[0].A, (*v)[1].B = 1, 1 })
}

func TestMovesAlongsideNewPointers(t *testing.T) {
	wantDirectResult(t, func() []*item { return []*item{{1, "a"}, {2, "b"}} },
		func(v *[]*item) { (*v)[0], (*v)[1] = &item{ID: 3}, (*v)[0] })
}

// JSON has no infinity, so such a struct needs another identity.
func TestStructsWithInfinityMove(t *testing.T) {
	type (
		bound struct {
			Limit float64
			Local string `mpreg:"-"`
		}
	)
	wantDirectResult(t, func() []bound { return []bound{{math.Inf(1), "a"}, {math.Inf(-1), "b"}} },
		func(v *[]bound) { slices.Reverse(*v) })
}

func apply[T any](t *testing.T, v, m T, paths ...changes.Path) error {
	t.Helper()
	return planFor[T]().Apply(reflect.ValueOf(&v).Elem(), reflect.ValueOf(&m).Elem(), paths)
}

// Paths come from another program, which must not be able to crash the caller.
func TestChangesThatDoNotFitTheValue(t *testing.T) {
	for name, err := range map[string]error{
		"scalar in any":     apply[any](t, "a", "b", changes.Path{"0"}),
		"other kind in any": apply[any](t, []any{"a"}, map[string]any{"0": "b"}, changes.Path{"0"}),
		"nil pointer":       apply(t, new(1), (*int)(nil), changes.Path{"*"}),
		"shorter list":      apply(t, []int{1, 2}, []int{1}, changes.Path{"1"}),
		"longer list":       apply(t, []int{1}, []int{1, 2}, changes.Path{"*"}),
		"nil map":           apply(t, map[int]int(nil), map[int]int{1: 1}, changes.Path{"1"}),
		"within an entry":   apply(t, map[int]int{1: 1}, map[int]int{1: 2}, changes.Path{"1", "a"}),
		"not settable":      planFor[[]*int]().Apply(reflect.ValueOf([]*int{}), reflect.ValueOf([]*int{}), []changes.Path{{}}),
	} {
		if err == nil || !strings.Contains(err.Error(), "does not fit") {
			t.Errorf("%s: got %v, want a change that does not fit", name, err)
		}
	}
}

func TestStepsStopsEarly(t *testing.T) {
	var got []string
	for step := range changes.Steps([]changes.Path{{"a"}, {"b"}}) {
		got = append(got, step)
		break
	}
	if !slices.Equal(got, []string{"a"}) {
		t.Errorf("got %q, want only the first step", got)
	}
}
