package exacttest

import (
	"context"
	"errors"
	"iter"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/exact"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/allocs"
	"github.com/mpreg/mpreg/mpregtest"
)

type (
	point  struct{ X, Y int }
	points = iter.Seq2[point, error]

	echoer interface {
		List(ctx context.Context, list []*point) ([]*point, error)
		Stream(ctx context.Context, in points) points
	}
)

// A copy would allocate each point once more, and a reflective call would allocate for each item.
func TestValuesAreNeitherCopiedNorCalledReflectively(t *testing.T) {
	const n = 1000
	form := exact.NewForm(nil, nil)
	echoList := exact.NewMethod(mpreg.Def[func(context.Context, []*point) ([]*point, error)]("list"), echoer.List, form, "list-;result")
	echoStream := exact.NewMethod(mpreg.Def[func(context.Context, points) points]("stream"), echoer.Stream, form, "in;result")
	exact.DeclareItem[point]()
	server := mpregtest.NewCluster(t, 1).Node(0).Server()
	testkit.Must(t, errors.Join(
		echoList.Register(server, func(_ context.Context, list []*point) ([]*point, error) { return list, nil }, nil),
		echoStream.Register(server, func(_ context.Context, in points) points { return in }, nil)))
	ctx := mpreg.NewContext(t.Context(), server.Client())
	list := make([]*point, n)
	for i := range list {
		list[i] = &point{X: i}
	}
	perPoint := allocs.PerRun(t, 5, func() {
		var result []*point
		testkit.Must(t, echoList.Call(ctx, nil, []any{&list}, &result))
	}) / n
	if perPoint > 2.5 {
		t.Errorf("a point in a list takes %.1f allocations, want one for each direction", perPoint)
	}
	perItem := allocs.PerRun(t, 5, func() {
		var in, out points = func(yield func(point, error) bool) {
			for _, p := range list {
				yield(*p, nil)
			}
		}, nil
		testkit.Must(t, echoStream.Call(ctx, nil, []any{&in}, &out))
		for _, err := range out {
			testkit.Must(t, err)
		}
	}) / n
	if perItem > 5 {
		t.Errorf("an item takes %.1f allocations there and back", perItem)
	}
}
