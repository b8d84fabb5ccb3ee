package cluster

import (
	"reflect"
	"testing"

	"github.com/mpreg/mpreg/internal/registry"
)

// A caller that knows a digest does not get its list again. So two catalogs with one digest would show one node with the
// functions of the other.

// TestDigestCoversEveryField uses reflection, so that it also fails for a field that is added later.
func TestDigestCoversEveryField(t *testing.T) {
	base := registry.FunctionInfo{Name: "search", Locs: []string{"shard=0"}, Signature: "func(string)", Doc: "Searches."}
	for field := range reflect.TypeOf(base).Fields() {
		changed := base
		reflect.ValueOf(&changed).Elem().FieldByIndex(field.Index).SetZero()
		if digestOf([]registry.FunctionInfo{changed}) == digestOf([]registry.FunctionInfo{base}) {
			t.Errorf("clearing %s of %+v: got the same digest, want another", field.Name, base)
		}
	}
}

func TestDigestsOfSimilarCatalogsDiffer(t *testing.T) {
	type catalog = []registry.FunctionInfo
	seen := make(map[string]catalog)
	for _, functions := range []catalog{
		{},
		{{Name: "a"}},
		{{Name: "b"}},
		{{Name: "a"}, {Name: "a"}},
		{{Name: "a"}, {Name: "b"}},
		{{Name: "a"}, {Name: "c"}},
		{{Name: "c"}, {Name: "b"}},
		{{Name: "a", Locs: []string{"x"}}},
		{{Name: "a", Locs: []string{"y"}}},
		{{Name: "a", Locs: []string{"x", "y"}}},
		{{Name: "a", Locs: []string{"x", "z"}}},
		{{Name: "a", Locs: []string{"x y"}}},
		{{Name: "a", Locs: []string{"xy"}}},
		{{Name: "a", Locs: []string{"x"}}, {Name: "b", Locs: []string{"y"}}},
		{{Name: "a", Locs: []string{"y"}}, {Name: "b", Locs: []string{"x"}}},
		{{Name: "a", Signature: "xy"}},
		{{Name: "a", Signature: "x", Doc: "y"}},
		{{Name: "a", Doc: "xy"}},
	} {
		digest := digestOf(functions)
		if other, ok := seen[digest]; ok {
			t.Errorf("digests of %q and %q: got %s for both, want them to differ", other, functions, digest)
		}
		seen[digest] = functions
	}
}

func TestDigestIgnoresOrderOfFunctions(t *testing.T) {
	a := registry.FunctionInfo{Name: "a", Locs: []string{"x"}}
	b := registry.FunctionInfo{Name: "b", Doc: "y"}
	got := digestOf([]registry.FunctionInfo{b, a})
	want := digestOf([]registry.FunctionInfo{a, b})
	if got != want {
		t.Errorf("digest of the reversed list: got %s, want %s", got, want)
	}
}
