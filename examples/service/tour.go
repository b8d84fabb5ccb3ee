package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/mpreg/mpreg"
)

// tour uses the service as another program would, through the client in ctx.
func tour(ctx context.Context, out io.Writer) error {
	for _, region := range []string{"eu", "us"} {
		for p, err := range ordersIn(region).Import(ctx, samples(21_000)) {
			if err != nil {
				return err
			}
			fmt.Fprintf(out, "%s: imported %d of %d\n", region, p.Done, p.Of)
		}
	}

	client := mpreg.FromContext(ctx)
	// A running store may have been built from another version of api.go.
	if err := OrdersGet.Check(ctx, client); err != nil {
		return err
	}
	for _, id := range []int{7, 99_999} {
		switch order, err := ordersIn("eu").Get(ctx, id); {
		case errors.Is(err, ErrNoOrder):
			fmt.Fprintf(out, "order %d: not found\n", id)
		case err != nil:
			return err
		default:
			fmt.Fprintf(out, "order %d: %s\n", id, order.Article)
		}
	}

	best, err := ReportsClient{}.Bestseller(ctx, "us")
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "bestseller in us: %s\n", best)

	// The two exports run in parallel. Their results go directly from the stores to
	// the reports node, without passing through this program.
	r := mpreg.NewRequest()
	eu, us := OrdersExport.Add(r).At(at("eu")), OrdersExport.Add(r).At(at("us"))
	sum := ReportsRevenue.Add(r, eu, us)
	response, err := client.Do(ctx, r)
	if err != nil {
		return err
	}
	report, err := mpreg.Get[[]Revenue](response, sum)
	for _, line := range report {
		fmt.Fprintf(out, "revenue of %s: %d.%02d\n", line.Article, line.Cents/100, line.Cents%100)
	}
	return err
}

// samples generates n orders.
func samples(n int) []Order {
	kinds := []Order{{Article: "pen", Cents: 250}, {Article: "ink", Cents: 799}, {Article: "paper", Cents: 520}}
	orders := make([]Order, n)
	for i := range orders {
		orders[i] = kinds[i%len(kinds)]
		orders[i].ID = i + 1
	}
	return orders
}
