package main

import (
	"cmp"
	"slices"

	"github.com/mpreg/mpreg"
)

// Revenue is what an article has brought in.
type Revenue struct {
	Article string `json:"article"`
	Cents   int64  `json:"cents"`
}

func registerReports(server *mpreg.Server) error {
	return server.Register("reports.revenue", mpreg.Func(revenue, mpreg.Idempotent(), mpreg.MaxConcurrent(4),
		mpreg.Doc("Sums up lists of orders by article, the best article first.")))
}

// revenue knows nothing of stores: the request says where the orders come from.
func revenue(lists ...[]Order) []Revenue {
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
	return report
}
