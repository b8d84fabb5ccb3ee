package gofunc_test

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/jsonschema-go/jsonschema"

	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/internal/gofunc"
)

// silentCaller takes part in calls of functions without a result.
type silentCaller struct{ gofunc.Caller }

func (silentCaller) FromExact() bool  { return false }
func (silentCaller) TakesPatch() bool { return false }

func (silentCaller) Started() {}

// verdicts returns a function that reports whether the node and the schema accept text for a field.
func verdicts(t *testing.T, field any, tag string, opts ...gofunc.Option) func(text string) (node, schema bool) {
	t.Helper()
	param := reflect.StructOf([]reflect.StructField{
		{Name: "V", Type: reflect.TypeOf(field), Tag: reflect.StructTag(`validate:"` + tag + `"`)},
	})
	fn := reflect.MakeFunc(reflect.FuncOf([]reflect.Type{param}, nil, false), func([]reflect.Value) []reflect.Value { return nil })
	f, err := gofunc.New(fn.Interface(), nil, opts...)
	if err != nil {
		t.Fatal(err)
	}
	var s jsonschema.Schema
	if err := json.Unmarshal(f.Schemas().Params[0], &s); err != nil {
		t.Fatal(err)
	}
	resolved, err := s.Resolve(nil)
	if err != nil {
		t.Fatal(err)
	}
	return func(text string) (node, schema bool) {
		data := []byte(`{"V":` + text + `}`)
		var x any
		if err := json.Unmarshal(data, &x); err != nil {
			t.Fatal(err)
		}
		_, err := f.Call(t.Context(), []codec.Value{codec.Raw(codec.JSON{}, data)}, nil, silentCaller{})
		return err == nil, resolved.Validate(x) == nil
	}
}

type bounded struct {
	N int `validate:"min=1"`
}

// shouted decodes from text that differs from its value.
type shouted string

func (s *shouted) UnmarshalText(text []byte) error {
	*s = shouted(strings.ToUpper(string(text)))
	return nil
}

// doubled is validated as another value.
type doubled int

func (d doubled) ValidatorValue() any { return 2 * int(d) }

func TestSchemaAgreesWithValidator(t *testing.T) {
	type skipped struct {
		bounded `validate:"-"`
	}
	type promoted struct{ bounded }
	for _, c := range []struct {
		field          any
		tag            string
		valid, invalid string // values in JSON, separated by semicolons
	}{
		{"", "oneof=a b", `"a";"b"`, `"";"c"`},
		{"", "oneof='a b' c0x2Cd ''", `"a b";"c,d";""`, `"a"`},
		{"", "omitempty,oneof=a", `"";"a"`, `"b"`},
		{"", "oneof=a b,oneof=b c", `"b"`, `"a";"c"`},
		{"", "min=2,max=3", `"éé";"abc"`, `"é";"abcd"`},
		{"", "omitempty,len=2", `"";"ab"`, `"a";"abc"`},
		{"", "min=1,omitempty,max=2", `"a"`, `"";"abc"`},
		{"", "len=2|len=4|oneof=x", `"ab";"abcd";"x"`, `"abc";"y"`},
		{"", "len=2|email", `"ab";"a@example.com"`, ``},
		{new(""), "omitempty,oneof=a", `null;"a"`, `"";"b"`},
		{new(""), "omitzero,oneof=a", `null;"";"a"`, `"b"`},
		{new(0), "omitnil,gte=1|oneof=-5", `null;1;-5`, `0`},
		{0, "oneof=1 -2", `1;-2`, `0`},
		{0, "gte=0x10,lte=20", `16;20`, `15;21`},
		{0, "omitempty,min=5,max=9", `0;5;9`, `4;10;-1`},
		{0, "omitempty,max=-5", `0;-5`, `-4;1`},
		{0, "len=3", `3`, `2;4`},
		{uint8(0), "max=300,min=2", `2;255`, `1;256`},
		{int64(0), "max=9007199254740993", `9007199254740993`, `9007199254750000`},
		{0.0, "gte=0.1,lte=1e3", `0.1;1000`, `0.09;1000.5`},
		{float32(0), "min=0.1,max=0.7", `0.1;0.7`, `0.09;0.71`},
		{time.Second, "min=1s,max=1m", `1000000000;"30s"`, `1;70000000000`},
		{time.Second, "oneof=1000000000", `1000000000;"1s"`, ``},
		{[]int{}, "min=1,max=2", `[0];[0,0]`, `[];[0,0,0]`},
		{[]int{}, "omitempty,min=2", `null;[0,0]`, `[];[0]`},
		{[]int{}, "omitzero,min=2", `null;[];[0,0]`, `[0]`},
		{[][]string{}, "max=1,dive,len=1,dive,oneof=a", `[["a"]]`, `[[]];[["b"]];[["a"],["a"]]`},
		{[2]int{}, "dive,min=1", `[1,1]`, `[1,0]`},
		{[2]int{}, "omitempty,dive,min=1", `[0,0]`, ``},
		{[]byte{}, "min=2,max=2", `"AAA=";"AA\nA="`, `""`},
		{map[string]int{}, "min=1,max=1,dive,keys,len=1,endkeys,max=5", `{"a":5}`, `{};{"ab":1};{"a":6};{"a":1,"b":1}`},
		{bounded{}, "", `{"N":1}`, `{"N":0}`},
		{promoted{}, "", `{"N":1}`, `{"N":0}`},
		{[]bounded{}, "dive", `[{"N":1}]`, `[{"N":0}]`},
		{new(bounded), "omitempty", `null`, `{"N":0}`},
		{[]bounded{}, "max=1", `[{"N":0}]`, `[{"N":1},{"N":1}]`},
		{bounded{}, "omitempty", `{"N":0}`, ``},
		{bounded{}, "structonly", `{"N":0}`, ``},
		{bounded{}, "-", `{"N":0}`, ``},
		{skipped{}, "", `{"N":0}`, ``},
		{shouted(""), "oneof=A", `"a"`, ``},
		{doubled(0), "min=4", `2`, ``},
	} {
		judge := verdicts(t, c.field, c.tag)
		for want, list := range map[bool]string{true: c.valid, false: c.invalid} {
			for text := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ';' }) {
				if node, schema := judge(text); node != want || schema != want {
					t.Errorf("%T %q, %s: the node says %v and the schema %v, want %v", c.field, c.tag, text, node, schema, want)
				}
			}
		}
	}
}

func TestSchemaOmitsRulesOfOtherValidators(t *testing.T) {
	for _, validate := range []func(any) error{nil, func(any) error { return nil }} {
		if node, schema := verdicts(t, 0, "max=1", gofunc.WithValidator(validate))("2"); !node || !schema {
			t.Errorf("the node says %v and the schema %v", node, schema)
		}
	}
}
