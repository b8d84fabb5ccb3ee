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
	point       struct{ X, Y int }
	pointMirror struct {
		X int `json:"x"`
		Y int `json:"y"`
	}
	pointsOutput struct {
		Result  []*pointMirror `json:"result"`
		Arg1    []*pointMirror `json:"arg1,omitzero" mpreg:"readonly"`
		Changed [][]string     `json:"changed,omitzero"`
	}
	pointMirrors = func(yield func(pointMirror, error) bool)
	points       = iter.Seq2[point, error]
)

// A copy would allocate each point once more, and a reflective call would allocate for each item.
func TestValuesAreNeitherCopiedNorCalledReflectively(t *testing.T) {
	const (
		echoList   mpreg.Def[func(context.Context, []*pointMirror) (pointsOutput, error)] = "list"
		echoStream mpreg.Def[func(context.Context, pointMirrors) pointMirrors]            = "stream"
		n                                                                                 = 1000
	)
	exact.DeclareItem[point]()
	server := mpregtest.NewCluster(t, 1).Node(0).Server()
	testkit.Must(t, errors.Join(
		exact.Register(echoList, server, func(_ context.Context, list []*point) ([]*point, error) { return list, nil }, nil),
		exact.Register(echoStream, server, func(_ context.Context, in points) points { return in }, nil)))
	ctx := mpreg.NewContext(t.Context(), server.Client())
	list := make([]*point, n)
	for i := range list {
		list[i] = &point{X: i}
	}
	perPoint := allocs.PerRun(t, 5, func() {
		var result []*point
		testkit.Must(t, exact.Call(ctx, echoList, nil, []any{&list}, &result))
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
		testkit.Must(t, exact.Call(ctx, echoStream, nil, []any{&in}, &out))
		for _, err := range out {
			testkit.Must(t, err)
		}
	}) / n
	if perItem > 5 {
		t.Errorf("an item takes %.1f allocations there and back", perItem)
	}
}
