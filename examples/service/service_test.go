package main

import (
	"errors"
	"io"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// shop runs the three nodes in memory.
func shop(t *testing.T) *mpregtest.Cluster {
	t.Helper()
	roles := []func(*mpreg.Server) error{registerReports, newStore("eu").register, newStore("us").register}
	return mpregtest.NewCluster(t, len(roles), mpregtest.Setup(func(i int, s *mpreg.Server) error { return roles[i](s) }))
}

func TestOrders(t *testing.T) {
	client, ctx := shop(t).Client(mpreg.At(at("eu"))), t.Context()
	pen, ink := Order{1, "pen", 250}, Order{1, "ink", 799}
	for range 2 {
		if err := PlaceOrder.Bind(client)(ctx, pen); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := GetOrder.Bind(client)(ctx, 1); got != pen || err != nil {
		t.Errorf("getting the order: %v, %v", got, err)
	}
	importOne := func(o Order) (err error) {
		for _, failure := range ImportOrders.Bind(client)(ctx, []Order{o}) {
			err = failure
		}
		return err
	}
	for _, err := range []error{PlaceOrder.Bind(client)(ctx, ink), importOne(ink)} {
		if conflict, ok := errors.AsType[*ConflictError](err); !ok || conflict.Existing != pen {
			t.Errorf("reusing an ID: %v", err)
		}
	}
	if err := importOne(Order{2, "ink", -1}); !errors.Is(err, mpreg.InvalidArgument) {
		t.Errorf("a negative price: %v", err)
	}
}

func TestRegions(t *testing.T) {
	client, ctx := shop(t).Client(), t.Context()
	if err := PlaceOrder.Bind(client, mpreg.At(at("eu")))(ctx, Order{1, "pen", 250}); err != nil {
		t.Fatal(err)
	}
	for region, want := range map[string]error{"eu": nil, "us": ErrNoOrder, "asia": mpreg.NotFound} {
		if _, err := GetOrder.Bind(client, mpreg.At(at(region)))(ctx, 1); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", region, err, want)
		}
	}
}

// The report's coordinator receives the two imports but neither export.
func TestExportsBypassCoordinator(t *testing.T) {
	c := shop(t)
	if err := tour(t.Context(), c.ClientOf([]int{1}), io.Discard); err != nil {
		t.Fatal(err)
	}
	exports, imports := c.Node(0).Server().Status().LinkBytes.In, c.Node(1).Server().Status().LinkBytes.In
	if exports < 1<<20 || imports > exports*5/4 {
		t.Errorf("the reports node read %d bytes and the coordinator read %d", exports, imports)
	}
}
