package changes_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/mpreg/mpreg/internal/testkit/allocs"
)

type (
	item struct {
		ID    int
		Local string `mpreg:"-"`
	}
)

type (
	list[T any] struct{ Items []T }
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
		call(t, l, c.method)
		if !reflect.DeepEqual(l.Items, c.want) {
			t.Errorf("%s: got %v, want %v", name, l.Items, c.want)
		}
	}
}

func TestMovedPointersKeepTheirIdentity(t *testing.T) {
	a, b := &item{1, "a"}, &item{2, "b"}
	l := &list[*item]{[]*item{a, nil, b}}
	call(t, l, func(l *list[*item]) {
		l.Items[0].ID = 7
		l.Items = append(l.Items, &item{ID: 3})
		slices.Reverse(l.Items)
	})
	if len(l.Items) != 4 || !slices.Equal(l.Items[1:], []*item{b, nil, a}) || *a != (item{7, "a"}) || l.Items[0].ID != 3 {
		t.Errorf("got %v with the element %v", l.Items, a)
	}
}

type thread struct {
	Score   int
	Replies []*thread
}

func (n *thread) sort() {
	slices.SortStableFunc(n.Replies, func(a, b *thread) int { return b.Score - a.Score })
	for _, reply := range n.Replies {
		reply.sort()
	}
}

func TestSortingATreeVisitsEachNodeOnce(t *testing.T) {
	newThread := func(depth int) thread {
		n := &thread{Score: 9}
		for range depth {
			n = &thread{Score: 9, Replies: []*thread{n, {Score: 1}, {Score: 2}}}
		}
		return *n
	}
	allocations := func(depth int) float64 {
		return allocs.PerRun(t, 1, func() { changesOf(t, new(newThread(depth)), (*thread).sort) })
	}
	wantDirectResult(t, func() thread { return newThread(60) }, (*thread).sort)
	if small, large := allocations(15), allocations(60); large > 6*small {
		t.Errorf("15 levels take %v allocations, and 60 take %v", small, large)
	}
}
