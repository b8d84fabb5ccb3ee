package main

import (
	"cmp"
	"context"
	"slices"

	"github.com/mpreg/mpreg"
)

// reports knows the stores only by their interface, so a test can pass it
// plain values instead of clients.
type reports struct{ ordersIn func(region string) Orders }

func registerReports(server *mpreg.Server) error {
	options := []mpreg.FuncOption{mpreg.Idempotent(), mpreg.MaxConcurrent(4)}
	return ReportsRegistrar{Options: options}.Register(server, reports{ordersIn})
}

// Bestseller calls another service, on behalf of its own caller.
func (r reports) Bestseller(ctx context.Context, region string) (string, error) {
	orders, err := r.ordersIn(region).Export(ctx)
	if err != nil {
		return "", err
	}
	report, err := r.Revenue(ctx, orders)
	if err != nil {
		return "", err
	}
	if len(report) == 0 {
		return "", ErrNoOrder
	}
	return report[0].Article, nil
}

// Revenue does not call the stores: the request determines where its orders
// come from.
func (reports) Revenue(_ context.Context, lists ...[]Order) ([]Revenue, error) {
	cents := make(map[string]int64)
	for _, orders := range lists {
		for _, o := range orders {
			cents[o.Article] += o.Cents
		}
	}
	report := make([]Revenue, 0, len(cents))
	for article, sum := range cents {
		report = append(report, Revenue{article, sum})
	}
	slices.SortFunc(report, func(a, b Revenue) int {
		return cmp.Or(cmp.Compare(b.Cents, a.Cents), cmp.Compare(a.Article, b.Article))
	})
	return report, nil
}
