// Package services has the shop whose generated client the exact section measures, and its data.
package services

import (
	"context"
	"iter"
)

//go:generate go tool mpreggen -exact -prefix shop Shop
//mpreggen:readonly Shop.Archive

// No goroutine outlives these methods, so the provider can safely read the labels of their orders.
//mpreggen:changes Shop.Put Shop.Save

// Shop has a method for each way in which values commonly cross an interface.
type Shop interface {
	Place(ctx context.Context, cart *Cart) error
	Quote(ctx context.Context, cart Cart) (Cart, error)
	Get(ctx context.Context, id int64) (*Order, error)
	GetDecimal(ctx context.Context, id int64) (*DecimalOrder, error)
	Put(ctx context.Context, order *Order) error
	Archive(ctx context.Context, order *Order) error
	Save(ctx context.Context, order *Order) error
	List(ctx context.Context, limit int) ([]Row, error)
	SaveAll(ctx context.Context, rows []*Row) error
	Watch(ctx context.Context, n int) iter.Seq2[Cart, error]
	Feed(ctx context.Context, carts iter.Seq2[Cart, error]) (int, error)
}

// The values that a [Store] fills in, which callers check.
const (
	CartID    = 77
	CartCents = 1250
	OrderID   = 48213
	FirstID   = 900001 // of saved lines and rows, which are numbered consecutively
)

// Store implements [Shop]. Its results are built in advance, so that only the calls are measured.
type Store struct {
	order   *Order
	decimal *DecimalOrder
	rows    []Row
}

// NewStore returns a store with one order and [ListLength] rows.
func NewStore() *Store { return &Store{NewOrder(), NewDecimalOrder(), NewRows()} }

// Place fills in the ID and the price of a cart.
func (*Store) Place(_ context.Context, cart *Cart) error {
	cart.ID, cart.Cents = CartID, CartCents
	return nil
}

// Quote returns the cart with an ID and a price.
func (*Store) Quote(_ context.Context, cart Cart) (Cart, error) {
	cart.ID, cart.Cents = CartID, CartCents
	return cart, nil
}

// Get returns the order.
func (s *Store) Get(context.Context, int64) (*Order, error) { return s.order, nil }

// GetDecimal returns the order with UUIDs and decimals.
func (s *Store) GetDecimal(context.Context, int64) (*DecimalOrder, error) { return s.decimal, nil }

// Put leaves the order unchanged, which the provider has to find out.
func (*Store) Put(_ context.Context, order *Order) error { return CheckLines(len(order.Lines)) }

// Archive is Put with an argument that is declared read-only.
func (s *Store) Archive(ctx context.Context, order *Order) error { return s.Put(ctx, order) }

// Save fills in the IDs of an order and its lines.
func (*Store) Save(_ context.Context, order *Order) error {
	order.ID = OrderID
	for i := range order.Lines {
		order.Lines[i].ID = int64(FirstID + i)
	}
	return nil
}

// List returns the first rows.
func (s *Store) List(_ context.Context, limit int) ([]Row, error) { return s.rows[:limit], nil }

// SaveAll fills in the IDs of rows.
func (*Store) SaveAll(_ context.Context, rows []*Row) error {
	for i, row := range rows {
		row.ID = int64(FirstID + i)
	}
	return nil
}

// Watch returns a stream of n carts.
func (*Store) Watch(_ context.Context, n int) iter.Seq2[Cart, error] { return Carts(n) }

// Feed returns the number of carts in a stream.
func (*Store) Feed(_ context.Context, carts iter.Seq2[Cart, error]) (int, error) {
	return CountCarts(carts)
}
