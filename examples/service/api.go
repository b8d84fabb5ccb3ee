package main

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/mpreg/mpreg"
)

// This file is all that providers and callers share. In a larger project it
// would be a package of its own.

//go:generate go tool mpreggen -prefix orders Orders
//go:generate go tool mpreggen -prefix reports Reports

// No method changes its arguments, so the providers need not look for changes to send back.
//
//mpreggen:readonly Orders Reports

// Orders stores the orders of one region.
type Orders interface {
	// Place stores an order.
	Place(ctx context.Context, order Order) error
	// Get returns the order with the given ID.
	Get(ctx context.Context, id int) (Order, error)
	// Import stores a list of orders, and streams its progress.
	Import(ctx context.Context, orders []Order) iter.Seq2[Progress, error]
	// Export returns all orders.
	Export(ctx context.Context) ([]Order, error)
}

// Reports summarizes orders.
type Reports interface {
	// Revenue totals lists of orders by article, highest revenue first.
	Revenue(ctx context.Context, lists ...[]Order) ([]Revenue, error)
	// Bestseller returns the article with the highest revenue in a region.
	Bestseller(ctx context.Context, region string) (string, error)
}

// at returns the loc (label) for a region's orders.
func at(region string) string { return "region=" + region }

// ordersIn returns a client of a region's store, wherever that runs.
func ordersIn(region string) Orders { return OrdersClient{mpreg.At(at(region))} }

// Order is a customer's purchase. The node checks the validate tags before
// calling a function.
type Order struct {
	ID      int    `json:"id" validate:"gt=0"`
	Article string `json:"article" validate:"required"`
	Cents   int64  `json:"cents" validate:"gt=0"`
}

// Progress reports how many orders an import has stored.
type Progress struct {
	Done int `json:"done"`
	Of   int `json:"of"`
}

// Revenue is the total sales of one article.
type Revenue struct {
	Article string `json:"article"`
	Cents   int64  `json:"cents"`
}

// ErrNoOrder means that the region has no order with the given ID.
var ErrNoOrder = errors.New("no such order")

// ConflictError means that a different order already has the ID.
type ConflictError struct {
	Existing Order `json:"existing"`
}

func (e *ConflictError) Error() string {
	return fmt.Sprintf("order ID %d is already in use", e.Existing.ID)
}

// With a code, an error matches errors.Is and errors.As on every node.
func init() { //nolint:gochecknoinits // every process needs the codes before its first call
	mpreg.RegisterError(2001, ErrNoOrder)
	mpreg.RegisterError(2002, (*ConflictError)(nil))
}
