package main

import (
	"cmp"
	"context"
	"slices"

	"github.com/mpreg/mpreg"
)

func registerReports(server *mpreg.Server) error {
	return TotalRevenue.Register(server, revenue, nil, mpreg.Idempotent(), mpreg.MaxConcurrent(4),
		mpreg.Doc("Totals lists of orders by article, highest revenue first."))
}

// revenue does not depend on the stores: the request determines where its
// orders come from.
func revenue(_ context.Context, lists ...[]Order) ([]Revenue, error) {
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
