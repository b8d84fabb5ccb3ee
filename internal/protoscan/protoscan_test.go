package protoscan_test

import (
	"iter"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/protoscan"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/evolvepb/oldpb"
	_ "github.com/mpreg/mpreg/mpregproto"
)

func TestMain(m *testing.M) { testkit.Main(m) }

type tree struct {
	Children []*tree
	Leaf     *oldpb.Added
	Extra    any
	Hidden   *oldpb.Removed `json:"-"`
}

func TestNames(t *testing.T) {
	added := []string{"mpreg.evolve.old.Added"}
	for typ, want := range map[reflect.Type][]string{
		reflect.TypeFor[tree]():                           added,
		reflect.TypeFor[map[string][]*oldpb.Added]():      added,
		reflect.TypeFor[func() iter.Seq2[*tree, error]](): added,
		reflect.TypeFor[struct{ At time.Time }]():         nil,
		reflect.TypeFor[map[string]any]():                 nil,
	} {
		if got := protoscan.Names(typ); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", typ, got, want)
		}
	}
}

func TestHasUnknown(t *testing.T) {
	unknown, hidden := new(oldpb.Added), new(oldpb.Removed)
	unknown.ProtoReflect().SetUnknown([]byte{0x78, 1})
	hidden.ProtoReflect().SetUnknown([]byte{0x78, 1})
	cycle, loop, self := new(tree), map[string]any{}, new(any)
	cycle.Children, loop["a"], loop["b"], *self = []*tree{cycle, cycle}, loop, loop, self
	for name, c := range map[string]struct {
		value any
		want  bool
	}{
		"field":     {tree{Children: []*tree{nil, {Leaf: unknown}}}, true},
		"interface": {map[int]tree{1: {Extra: []any{1, map[string]any{"m": unknown}}}}, true},
		"known":     {&tree{Leaf: &oldpb.Added{Id: 1}}, false},
		"not sent":  {tree{Hidden: hidden}, false},
		"cycle":     {cycle, false},
		"map cycle": {loop, false},
		"pointer":   {self, false},
	} {
		if got := protoscan.HasUnknown(c.value); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestLevelExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var levels protoscan.Levels
		levels.Set("f", protoscan.NoneBinary)
		if f, g := levels.Get("f"), levels.Get("g"); f != protoscan.NoneBinary || g != protoscan.AllBinary {
			t.Errorf("got the levels %d and %d, want the last and the first", f, g)
		}
		<-time.After(5 * time.Minute)
		if got := levels.Get("f"); got != protoscan.AllBinary {
			t.Errorf("after five minutes: got level %d, want the first", got)
		}
	})
}
