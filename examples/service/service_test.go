package main

import (
	"errors"
	"io"
	"testing"

	"go.uber.org/goleak"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// shop runs the three nodes in memory.
func shop(t *testing.T) *mpregtest.Cluster {
	t.Helper()
	roles := []func(*mpreg.Server) error{registerReports, newStore("eu").register, newStore("us").register}
	return mpregtest.NewCluster(t, len(roles), mpregtest.Setup(func(i int, s *mpreg.Server) error { return roles[i](s) }))
}

func TestOrders(t *testing.T) {
	client := shop(t).Client()
	for _, step := range []struct {
		region, function string
		argument         any
		want             error
	}{
		{"eu", "orders.place", Order{1, "pen", 250}, nil},
		{"eu", "orders.place", Order{1, "pen", 250}, nil},
		{"eu", "orders.place", Order{1, "ink", 799}, idTaken},
		{"eu", "orders.import", []Order{{1, "ink", 799}}, idTaken},
		{"eu", "orders.import", []Order{{2, "ink", -1}}, mpreg.InvalidArgument},
		{"eu", "orders.get", 1, nil},
		{"us", "orders.get", 1, noSuchOrder},
		{"asia", "orders.get", 1, mpreg.NotFound},
	} {
		if _, err := client.With(mpreg.At(at(step.region))).Call(t.Context(), step.function, step.argument); !errors.Is(err, step.want) {
			t.Errorf("%+v: %v", step, err)
		}
	}
}

// The report's coordinator receives the two imports but neither export.
func TestExportsGoStraight(t *testing.T) {
	c := shop(t)
	if err := tour(t.Context(), c.ClientOf([]int{1}), io.Discard); err != nil {
		t.Fatal(err)
	}
	exports, imports := c.Node(0).Server().Status().LinkBytes.In, c.Node(1).Server().Status().LinkBytes.In
	if exports < 1<<20 || imports > exports*5/4 {
		t.Errorf("the reports node read %d bytes and the coordinator read %d", exports, imports)
	}
}
