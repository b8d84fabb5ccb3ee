package main

import (
	"context"
	"iter"
)

//mpreggen:readonly Orders Reports

type Orders interface {
	Place(ctx context.Context, order Order) error
	Get(ctx context.Context, id int) (Order, error)
	Import(ctx context.Context, orders []Order) iter.Seq2[Progress, error]
	Export(ctx context.Context) ([]Order, error)
}

type Reports interface {
	Revenue(ctx context.Context, lists ...[]Order) ([]Revenue, error)
	Bestseller(ctx context.Context, region string) (string, error)
}

type Order struct {
	ID      int
	Article string
	Cents   int64
}

type Progress struct{ Done, Of int }

type Revenue struct {
	Article string
	Cents   int64
}

func main() { _, _ = OrdersClient{}, ReportsClient{} }
