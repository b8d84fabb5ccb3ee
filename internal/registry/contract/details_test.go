package contract_test

import (
	"context"
	"reflect"
	"testing"
)

// withField returns the type of a stub whose argument has a fixed field and, unless t is nil, one of type t with the given rules.
func withField(t reflect.Type, rules string) reflect.Type {
	fields := []reflect.StructField{{Name: "ID", Type: reflect.TypeFor[int]()}}
	if t != nil {
		fields = append(fields, reflect.StructField{Name: "N", Type: t, Tag: reflect.StructTag(`validate:"` + rules + `"`)})
	}
	in := []reflect.Type{reflect.TypeFor[context.Context](), reflect.StructOf(fields), reflect.TypeFor[int]()} // a last struct has further rules
	return reflect.FuncOf(in, []reflect.Type{reflect.TypeFor[error]()}, false)
}

func isReported(t *testing.T, before, after reflect.Type, detailed bool) bool {
	t.Helper()
	saved, provider := describe(t, before), describe(t, after)
	saved.Detailed, provider.Detailed = detailed, true
	return savedContract(t, saved).Compare(provider).Differences != nil
}

func TestChangedRules(t *testing.T) {
	number := reflect.TypeFor[int]()
	for rules, want := range map[[2]string]bool{
		{"min=1", "gte=1"}: false, {"lte=1", "max=2"}: false, {"gt=1", "gt=0"}: false, {"lt=1", "lt=2"}: false,
		{"min=1", "min=2"}: true, {"max=2", "max=1"}: true, {"gt=0", "gt=1"}: true, {"lt=2", "lt=1"}: true,
		{"oneof=1 2", "oneof=2 1 3"}: false, {"oneof=1 2", "oneof=1"}: true,
		{"min=1", "gt=1"}: true, {"ne=1", "ne=2"}: true, {"ne=1", "ne=1,max=5"}: true, {"", "required"}: true,
		{"min=1", "omitempty,min=1"}: false, {"omitempty,min=1", "min=1,omitempty"}: true, {"omitempty,min=1", "omitempty"}: false,
	} {
		before, after := withField(number, rules[0]), withField(number, rules[1])
		if got := isReported(t, before, after, true); got != want {
			t.Errorf("%q: reported: %t, want %t", rules, got, want)
		}
	}
	if isReported(t, withField(number, ""), withField(number, "max=1"), false) {
		t.Error("a description without details may have had the rule")
	}
}

func TestRulesOfNewField(t *testing.T) {
	type inner struct {
		N int `validate:"gt=0"`
	}
	number := reflect.TypeFor[int]()
	for _, c := range []struct {
		typ   reflect.Type
		rules string
		want  bool
	}{
		{number, "min=0,max=5", false}, {number, "gt=-1", false}, {number, "omitempty,min=1", false}, {reflect.TypeFor[[]int](), "max=5", false},
		{number, "min=1", true}, {number, "max=-1", true}, {number, "lt=0", true}, {number, "gt=0", true}, {number, "ne=0", true}, {reflect.TypeFor[*int](), "max=5", true},
		{reflect.TypeFor[inner](), "", true}, {reflect.TypeFor[*inner](), "", false},
	} {
		if got := isReported(t, withField(nil, ""), withField(c.typ, c.rules), true); got != c.want {
			t.Errorf("%s with %q: reported: %t, want %t", c.typ, c.rules, got, c.want)
		}
	}
}

func TestIntegerRanges(t *testing.T) {
	i16, i32, i64, u32, u64 := reflect.TypeFor[int16](), reflect.TypeFor[int32](), reflect.TypeFor[int64](), reflect.TypeFor[uint32](), reflect.TypeFor[uint64]()
	f32, f64 := reflect.TypeFor[float32](), reflect.TypeFor[float64]()
	for types, want := range map[[2]reflect.Type]bool{
		{i16, f32}: false, {i32, f64}: false, {u32, i64}: false, {u64, u64}: false, {i64, reflect.TypeFor[any]()}: false,
		{i32, f32}: true, {i64, f64}: true, {u64, f64}: true, {u64, i64}: true,
	} {
		if got := isReported(t, withField(types[0], ""), withField(types[1], ""), true); got != want {
			t.Errorf("%v: reported: %t, want %t", types, got, want)
		}
	}
}
