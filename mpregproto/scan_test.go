package mpregproto_test

import (
	"iter"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/protoscan"
	"github.com/mpreg/mpreg/internal/testkit/evolvepb/oldpb"
)

type scanned struct {
	Children []*scanned
	Leaf     *oldpb.Added
	Extra    any
	Hidden   *oldpb.Removed `json:"-"`
}

func TestScanNames(t *testing.T) {
	added := []string{"mpreg.evolve.old.Added"}
	for typ, want := range map[reflect.Type][]string{
		reflect.TypeFor[scanned]():                           added,
		reflect.TypeFor[map[string][]*oldpb.Added]():         added,
		reflect.TypeFor[func() iter.Seq2[*scanned, error]](): added,
		reflect.TypeFor[struct{ At time.Time }]():            nil,
		reflect.TypeFor[map[string]any]():                    nil,
	} {
		if got := protoscan.Names(typ); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", typ, got, want)
		}
	}
}

func TestScanForUnknownFields(t *testing.T) {
	unknown, hidden := new(oldpb.Added), new(oldpb.Removed)
	unknown.ProtoReflect().SetUnknown([]byte{0x78, 1})
	hidden.ProtoReflect().SetUnknown([]byte{0x78, 1})
	cycle, loop, self := new(scanned), map[string]any{}, new(any)
	cycle.Children, loop["a"], loop["b"], *self = []*scanned{cycle, cycle}, loop, loop, self
	for name, c := range map[string]struct {
		value any
		want  bool
	}{
		"field":     {scanned{Children: []*scanned{nil, {Leaf: unknown}}}, true},
		"interface": {map[int]scanned{1: {Extra: []any{1, map[string]any{"m": unknown}}}}, true},
		"known":     {&scanned{Leaf: &oldpb.Added{Id: 1}}, false},
		"not sent":  {scanned{Hidden: hidden}, false},
		"cycle":     {cycle, false},
		"map cycle": {loop, false},
		"pointer":   {self, false},
	} {
		if got := protoscan.HasUnknown(c.value); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}
