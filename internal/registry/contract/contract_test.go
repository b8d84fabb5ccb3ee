package contract_test

import (
	"context"
	"encoding/json"
	"io"
	"iter"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/registry/contract"
)

// describe returns the description of a Go function of type t.
func describe(t *testing.T, typ reflect.Type) *contract.Description {
	t.Helper()
	var r mpreg.Registry
	if err := r.Register("f", reflect.MakeFunc(typ, nil).Interface()); err != nil {
		t.Fatal(err)
	}
	d := r.Describe("f")[0]
	return &contract.Description{Signature: d.Signature, Params: d.Params, Variadic: d.Variadic, Keywords: d.Keywords, Result: d.Result, Stream: d.Stream}
}

func fromType(t *testing.T, stub reflect.Type) *contract.Contract {
	t.Helper()
	c, err := contract.FromType(stub, reflect.TypeFor[mpreg.Kwargs](), nil, func(typ reflect.Type) (json.RawMessage, error) {
		return describe(t, reflect.FuncOf(nil, []reflect.Type{typ}, false)).Result, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// fields lists the paths of the differences, with "f" for the function as a whole.
func fields(differences []contract.Difference) string {
	var list []string
	for _, d := range differences {
		list = append(list, strings.NewReplacer("args[0]", "a", "result", "r").Replace(d.Field)+map[bool]string{true: "f"}[d.Field == ""])
	}
	return strings.Join(list, " ")
}

// A change replaces the function that callers know by that of a provider. def and saved are the
// fields that differ for a definition and for a saved description.
type change struct {
	callers, provider reflect.Type
	def, saved        string
}

type ctx = context.Context

func function[Callers, Provider any](def, saved string) change {
	return change{reflect.TypeFor[Callers](), reflect.TypeFor[Provider](), def, saved}
}

// argument changes a parameter that does not receive keywords.
func argument[Callers, Provider any](def, saved string) change {
	return function[func(ctx, Callers, int) error, func(Provider, int)](def, saved)
}

func result[Callers, Provider any](def, saved string) change {
	return function[func(ctx) (Callers, error), func() Provider](def, saved)
}

type (
	one       struct{ A int }
	two       struct{ A, B int }
	renamed   struct{ A, C int }
	lowercase struct {
		A int `json:"a"`
	}
	optional struct {
		A int
		B int `json:",omitempty"`
	}
	pointer struct {
		A int
		B *int
	}
	required struct {
		A int
		B int `validate:"required"`
	}
	unrelated struct {
		Z int `json:",omitempty"`
	}
	sparse struct {
		A, B int `json:",omitempty"`
	}
	sparseOne struct {
		A int `json:",omitempty"`
	}
	quoted struct {
		A int `json:",string"`
	}
	nested[T any] struct{ In []map[string]*struct{ V T } }
	tree[T any]   struct {
		V    T
		Kids []*tree[T]
	}
	flat[T any] struct {
		V    int
		Kids []T
	}
	marshaler struct{ A int }
	decoder   struct{ A int }
)

func (marshaler) MarshalJSON() ([]byte, error) { return []byte(`"x"`), nil }
func (*marshaler) UnmarshalJSON([]byte) error  { return nil }
func (*decoder) UnmarshalJSON([]byte) error    { return nil }

var changes = []change{
	// A whole value must have a field that its receiver knows. An inner one need not.
	argument[sparse, one]("a", "a.B"), argument[[]sparse, []one]("", "a[].B"), argument[sparse, two]("", ""),
	argument[struct{ A, B *int }, one]("", "a.B"),
	result[one, sparse]("r", "r.A"), result[[]one, []sparse]("", "r[].A"), result[sparseOne, sparse]("", ""),

	argument[int, float64]("", ""), argument[float64, int]("a", "a"),
	result[float64, int]("", ""), result[int, float64]("r", "r"),
	argument[int16, int32]("", ""), argument[int64, int16]("a", "a"), argument[int, uint]("a", "a"),
	result[int32, int16]("", ""), result[int16, int64]("r", "r"),
	argument[float32, float64]("", ""), argument[float64, float32]("a", "a"), argument[int, float32]("", ""),
	result[float64, float32]("", ""), result[float32, float64]("r", "r"),
	argument[int, string]("a", "a"), result[bool, string]("r", "r"),
	argument[string, []byte]("a", "a"), argument[[]byte, string]("a", "a"),
	argument[time.Time, string]("", ""), argument[string, time.Time]("a", "a"), result[time.Time, string]("r", "r"),
	argument[time.Duration, int64]("", "a"), argument[int64, time.Duration]("", ""), argument[string, time.Duration]("a", "a"),

	argument[int, any]("", ""), argument[any, int]("a", "a"), argument[[]any, []int]("a[]", "a[]"),
	result[any, int]("", ""), result[int, any]("", "r"),
	argument[marshaler, string]("", "a"), argument[int, marshaler]("", ""), result[string, marshaler]("", "r"),
	argument[netip.Addr, string]("", ""), argument[netip.Addr, int]("a", "a"), result[decoder, string]("", "r"),
	argument[quoted, one]("a.A", "a.A"), argument[one, quoted]("", ""), result[one, quoted]("r.A", "r.A"),

	argument[int, *int]("", ""), argument[*int, int]("a", "a"), argument[pointer, two]("", ""),
	result[*int, int]("", ""), result[int, *int]("", "r"), result[[]int, []*int]("r[]", "r[]"),
	argument[[2]int, []int]("", ""), argument[[]int, [2]int]("a", "a"), result[[2]int, [3]int]("r", "r"),
	argument[map[int]int, map[string]int]("", ""), argument[map[string]int, map[int]int]("a", "a"),
	argument[map[uint]int, map[int]int]("", ""), argument[map[int]int, map[uint]int]("a", "a"),
	argument[one, map[string]int]("", ""), argument[one, map[string]bool]("a.A", "a.A"), result[one, map[string]int]("", "r"),

	argument[one, two]("", ""), argument[two, one]("a.B", "a.B"), argument[two, renamed]("a.B", "a.B"),
	argument[optional, one]("", "a.B"), argument[pointer, one]("", "a.B"), argument[unrelated, one]("a", "a.Z"),
	argument[one, required]("a.B", "a.B"), argument[two, required]("", "a.B"), argument[required, two]("", ""),
	argument[one, struct{}]("a.A", "a.A"), argument[struct{}, one]("", ""),
	result[one, two]("", ""), result[two, one]("r.B", "r.B"), result[optional, one]("", "r.B"),
	result[two, optional]("", "r.B"), result[optional, two]("", ""), result[unrelated, one]("r", "r.Z"),
	result[one, lowercase]("", "r.A"),
	argument[nested[int], nested[float64]]("", ""), result[nested[int], nested[float64]]("r.In[][].V", "r.In[][].V"),

	argument[tree[int], tree[float64]]("", ""), argument[tree[float64], tree[int]]("a.V", "a.V"),
	argument[[]*tree[int], []*flat[*tree[int]]]("", ""), result[flat[*tree[int]], tree[int]]("", ""),
	argument[tree[int], flat[string]]("a.Kids[]", "a.Kids[]"), result[tree[int], flat[string]]("r.Kids[]", "r.Kids[]"),

	function[func(ctx, int) error, func(int, int)]("f", "f"),
	function[func(ctx, int, int) error, func(int)]("f", "f"),
	function[func(ctx, int) error, func(int, one)]("", ""),
	function[func(ctx, int) error, func(int, required)]("f", "f"),
	function[func(ctx, int) error, func(int, ...string)]("", ""),
	function[func(ctx, int, float64) error, func(...int)]("args[1]", "args[1]"),
	function[func(ctx, ...int) error, func([]int)]("f", "f"),
	function[func(ctx, ...int) error, func(int, ...int)]("f", "f"),
	function[func(ctx, int, ...int) error, func(...float64)]("", ""),
	function[func(ctx, ...float64) error, func(...int)]("a", "a"),
	function[func(ctx, one) error, func(required)]("a.B", "a.B"),
	function[func(ctx, *one) error, func(one)]("", ""),
	function[func(ctx, one) error, func(one, two)]("", "f"),
	function[func(ctx, one) error, func(any)]("", "a"),
	function[func(ctx, mpreg.Kwargs) error, func(one)]("", "a"),
	function[func(ctx, mpreg.Kwargs) error, func(map[string]any)]("a", "a"),
	function[func(ctx) error, func() int]("", ""),
	function[func(ctx) (int, error), func()]("r", "r"),
	function[func(ctx) ([]int, error), func() iter.Seq2[int, error]]("r", "r"),
	function[func(ctx) iter.Seq2[int, error], func() int]("r", "r"),
	function[func(ctx) iter.Seq2[one, error], func() iter.Seq2[two, error]]("", ""),
	function[func(ctx) iter.Seq2[two, error], func() iter.Seq2[one, error]]("r.B", "r.B"),

	// An input stream has the schema of a list, so only the signature tells them apart.
	argument[iter.Seq2[one, error], iter.Seq2[two, error]]("", ""),
	argument[iter.Seq2[two, error], iter.Seq2[one, error]]("a[].B", "a[].B"),
	argument[iter.Seq2[int, error], []int]("a", "a"), argument[[]int, iter.Seq2[int, error]]("", ""),
	argument[io.Reader, iter.Seq2[[]byte, error]]("", "a"), argument[iter.Seq2[[]byte, error], io.Reader]("", ""),
	argument[[]byte, io.Reader]("", ""), argument[string, io.Reader]("a", "a"),
	argument[io.Reader, []byte]("a", "a"), argument[io.Reader, any]("a", "a"),
	function[func(ctx, struct{ A, B int }, io.Reader) error, func(struct{ A, B int }, [][]byte)]("args[1]", "args[1]"),
}

func TestCompare(t *testing.T) {
	worker := &contract.Description{
		Params: []json.RawMessage{[]byte("true")}, Variadic: true, Keywords: []byte(`{"type":"object"}`), Result: []byte("true"),
	}
	for _, c := range changes {
		own, provider := describe(t, c.callers), describe(t, c.provider)
		saved, err := contract.FromDescription(own, nil)
		if err != nil {
			t.Fatal(err)
		}
		def := fromType(t, c.callers)
		if got := def.Compare(provider).Differences; fields(got) != c.def {
			t.Errorf("definition %s, provider %s: got %q, want %q", c.callers, c.provider, got, c.def)
		}
		if got := saved.Compare(provider).Differences; fields(got) != c.saved {
			t.Errorf("saved %s, provider %s: got %q, want %q", c.callers, c.provider, got, c.saved)
		}
		for _, compatible := range []*contract.Description{own, worker} {
			if got := slices.Concat(def.Compare(compatible).Differences, saved.Compare(compatible).Differences); got != nil {
				t.Errorf("%s is incompatible with %s: %q", c.callers, compatible.Params, got)
			}
		}
	}
}

// TestFloatsOfEarlierReleases uses a description that has no format for a float32.
func TestFloatsOfEarlierReleases(t *testing.T) {
	stub, number := reflect.TypeFor[func(ctx, float32) (float32, error)](), json.RawMessage(`{"type":"number"}`)
	old := &contract.Description{Signature: "(float32) float32", Params: []json.RawMessage{number}, Result: number}
	saved, err := contract.FromDescription(old, nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := slices.Concat(saved.Compare(describe(t, stub)).Differences, fromType(t, stub).Compare(old).Differences); got != nil {
		t.Errorf("got %q", got)
	}
}

func TestEnums(t *testing.T) {
	enum := func(names string) *contract.Description {
		s := json.RawMessage(`{"type":["string","integer"],"anyOf":[{"enum":[` + names + `]},{"type":"integer"}]}`)
		return &contract.Description{Params: []json.RawMessage{s}, Result: s}
	}
	saved, err := contract.FromDescription(enum(`"A","B"`), nil)
	if err != nil {
		t.Fatal(err)
	}
	for names, want := range map[string]string{`"B","A"`: "", `"A","B","C"`: "r", `"A"`: "a"} {
		if got := saved.Compare(enum(names)).Differences; fields(got) != want {
			t.Errorf("%s: got %q, want %q", names, got, want)
		}
	}
}

func TestConcreteStreams(t *testing.T) {
	for stub, want := range map[reflect.Type]bool{
		reflect.TypeFor[func(ctx, io.Reader, iter.Seq2[one, error]) iter.Seq2[int, error]](): true,
		reflect.TypeFor[func(ctx, iter.Seq2[any, error]) error]():                            false,
		reflect.TypeFor[func(ctx, ...int) iter.Seq2[time.Time, error]]():                     false,
	} {
		if got := contract.Concrete(stub); got != want {
			t.Errorf("Concrete(%s) = %v", stub, got)
		}
	}
}

// FuzzCompare checks that every valid description is compatible with itself.
func FuzzCompare(f *testing.F) {
	f.Add(`{"params":[{"type":["null","array"],"items":true}],"variadic":true,"result":{"type":"object","properties":{"a":{"type":"integer"}}}}`)
	f.Add(`{"signature":"(iter.Seq2[int,error], []int","params":[{"type":"object","properties":{"a":null}}],"keywords":{}}`)
	f.Add(`{"params":[],"variadic":true}`)
	f.Fuzz(func(t *testing.T, text string) {
		var d contract.Description
		if json.Unmarshal([]byte(text), &d) != nil {
			return
		}
		if c, err := contract.FromDescription(&d, nil); err == nil && c.Compare(&d).Differences != nil {
			t.Errorf("%s differs from itself: %q", text, c.Compare(&d).Differences)
		}
	})
}
