package main

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/mpregtest"
)

// shop runs the three nodes in memory.
func shop(t *testing.T) *mpregtest.Cluster {
	t.Helper()
	roles := []func(*mpreg.Server) error{registerReports, newStore("eu").register, newStore("us").register}
	return mpregtest.NewCluster(t, len(roles), mpregtest.Setup(func(i int, s *mpreg.Server) error { return roles[i](s) }))
}

// The test fails if a change would break the callers of the previous release.
func TestContract(t *testing.T) {
	mpregtest.CheckContract(t, "testdata/orders.json", newStore("eu").register)
	mpregtest.CheckContract(t, "testdata/reports.json", registerReports)
}

func TestOrders(t *testing.T) {
	ctx := mpreg.NewContext(t.Context(), shop(t).Client())
	orders := ordersIn("eu")
	pen, ink := Order{1, "pen", 250}, Order{1, "ink", 799}
	for range 2 {
		if err := orders.Place(ctx, pen); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := orders.Get(ctx, 1); got != pen || err != nil {
		t.Errorf("getting the order: %v, %v", got, err)
	}
	importOne := func(o Order) (err error) {
		for _, failure := range orders.Import(ctx, []Order{o}) {
			err = failure
		}
		return err
	}
	for _, err := range []error{orders.Place(ctx, ink), importOne(ink)} {
		if conflict, ok := errors.AsType[*ConflictError](err); !ok || conflict.Existing != pen {
			t.Errorf("reusing an ID: %v", err)
		}
	}
	if err := importOne(Order{2, "ink", -1}); !errors.Is(err, mpreg.InvalidArgument) {
		t.Errorf("a negative price: %v", err)
	}
}

func TestRegions(t *testing.T) {
	ctx := mpreg.NewContext(t.Context(), shop(t).Client())
	if err := ordersIn("eu").Place(ctx, Order{1, "pen", 250}); err != nil {
		t.Fatal(err)
	}
	for region, want := range map[string]error{"eu": nil, "us": ErrNoOrder, "asia": mpreg.Unavailable} {
		if _, err := ordersIn(region).Get(ctx, 1); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", region, err, want)
		}
	}
}

// The report's coordinator receives the two imports but neither export.
func TestExportsBypassCoordinator(t *testing.T) {
	c := shop(t)
	if err := tour(mpreg.NewContext(t.Context(), c.ClientOf([]int{1})), io.Discard); err != nil {
		t.Fatal(err)
	}
	exports, imports := c.Node(0).Server().Status().LinkBytes.In, c.Node(1).Server().Status().LinkBytes.In
	if exports < 1<<20 || imports > exports*5/6 { // Bestseller reads a third export
		t.Errorf("the reports node read %d bytes and the coordinator read %d", exports, imports)
	}
}

func TestOneProcessOrThree(t *testing.T) {
	if testing.Short() {
		t.Skip("takes more than a second")
	}
	single := mpregtest.NewCluster(t, 1, mpregtest.Setup(func(_ int, s *mpreg.Server) error { return registerAll(s) }))
	var one, three strings.Builder
	if err := tour(mpreg.NewContext(t.Context(), single.Client()), &one); err != nil {
		t.Fatal(err)
	}
	if err := tour(mpreg.NewContext(t.Context(), shop(t).Client()), &three); err != nil {
		t.Fatal(err)
	}
	if one.String() != three.String() {
		t.Errorf("one process:\n%s\nthree processes:\n%s", &one, &three)
	}
}

func TestBestsellerWithoutCluster(t *testing.T) {
	eu := newStore("eu")
	if err := eu.Place(t.Context(), Order{1, "pen", 250}); err != nil {
		t.Fatal(err)
	}
	got, err := reports{func(string) Orders { return eu }}.Bestseller(t.Context(), "eu")
	if got != "pen" || err != nil {
		t.Errorf("got %q, %v, want pen", got, err)
	}
}
