package mirror_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/mpreg/mpreg/internal/mirror"
)

type (
	item struct {
		ID    int
		Local string `mpreg:"-"`
	}
	itemMirror struct {
		ID int `json:"id"`
	}
)

// call gives v the changes that method makes to a copy of it.
func call[M, T any](t *testing.T, v *T, method func(*T)) {
	t.Helper()
	plan := planFor[*T, *M](t)
	sent, err := toMirror[*M](t, v)
	if err != nil {
		t.Fatal(err)
	}
	paths := changesOf(t, sent, func(received *T) {
		method(received)
		sent, err = toMirror[*M](t, received)
	})
	for _, rest := range mirror.Steps(paths) {
		if err == nil {
			err = plan.Apply(reflect.ValueOf(v), reflect.ValueOf(sent), rest)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}

type (
	list[T any]       struct{ Items []T }
	listMirror[M any] struct {
		Items []M `json:"items"`
	}
)

func TestUnsentFieldsMoveWithTheirStructs(t *testing.T) {
	for name, c := range map[string]struct {
		method func(*list[item])
		want   []item
	}{
		"reverse": {func(l *list[item]) { slices.Reverse(l.Items) }, []item{{3, "c"}, {2, "b"}, {1, "a"}}},
		"delete":  {func(l *list[item]) { l.Items = slices.Delete(l.Items, 0, 1) }, []item{{2, "b"}, {3, "c"}}},
		"shift":   {func(l *list[item]) { _ = slices.Delete(l.Items, 0, 1) }, []item{{2, "b"}, {3, "c"}, {}}},
		"append":  {func(l *list[item]) { l.Items = append(l.Items, item{ID: 4}) }, []item{{1, "a"}, {2, "b"}, {3, "c"}, {ID: 4}}},
		"edit":    {func(l *list[item]) { l.Items[0].ID, l.Items[1].ID = 2, 9 }, []item{{2, "a"}, {9, "b"}, {3, "c"}}},
		"clear":   {func(l *list[item]) { l.Items = nil }, nil},
	} {
		l := &list[item]{[]item{{1, "a"}, {2, "b"}, {3, "c"}}}
		call[listMirror[itemMirror]](t, l, c.method)
		if !reflect.DeepEqual(l.Items, c.want) {
			t.Errorf("%s: got %v, want %v", name, l.Items, c.want)
		}
	}
}

func TestMovedPointersKeepTheirIdentity(t *testing.T) {
	a, b := &item{1, "a"}, &item{2, "b"}
	l := &list[*item]{[]*item{a, nil, b}}
	call[listMirror[*itemMirror]](t, l, func(l *list[*item]) {
		l.Items[0].ID = 7
		l.Items = append(l.Items, &item{ID: 3})
		slices.Reverse(l.Items)
	})
	if len(l.Items) != 4 || !slices.Equal(l.Items[1:], []*item{b, nil, a}) || *a != (item{7, "a"}) || l.Items[0].ID != 3 {
		t.Errorf("got %v with the element %v", l.Items, a)
	}
}
