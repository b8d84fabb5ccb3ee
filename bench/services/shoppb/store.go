package shoppb

import (
	"context"

	"github.com/mpreg/mpreg/bench/services"
)

// Store is [services.Store] for gRPC.
type Store struct {
	UnimplementedShopServer
	order   *Order
	decimal *DecimalOrder
	rows    *Rows
}

// NewStore returns a store whose results are built in advance.
func NewStore() *Store { return &Store{order: NewOrder(), decimal: NewDecimalOrder(), rows: NewRows()} }

// Quote returns the cart with an ID and a price.
func (*Store) Quote(_ context.Context, cart *Cart) (*Cart, error) {
	cart.Id, cart.Cents = services.CartID, services.CartCents
	return cart, nil
}

// Get returns the order.
func (s *Store) Get(context.Context, *Number) (*Order, error) { return s.order, nil }

// GetDecimal returns the order with UUIDs and decimals.
func (s *Store) GetDecimal(context.Context, *Number) (*DecimalOrder, error) { return s.decimal, nil }

// Put checks the order, and returns an empty message.
func (*Store) Put(_ context.Context, order *Order) (*Number, error) {
	return &Number{}, services.CheckLines(len(order.GetLines()))
}

// Save returns the order with IDs for it and its lines.
func (*Store) Save(_ context.Context, order *Order) (*Order, error) {
	order.Id = services.OrderID
	for i, line := range order.GetLines() {
		line.Id = int64(services.FirstID + i)
	}
	return order, nil
}

// List returns the first rows.
func (s *Store) List(_ context.Context, limit *Number) (*Rows, error) {
	return &Rows{Rows: s.rows.GetRows()[:limit.GetValue()]}, nil
}

// SaveAll returns the rows with IDs.
func (*Store) SaveAll(_ context.Context, rows *Rows) (*Rows, error) {
	for i, row := range rows.GetRows() {
		row.Id = int64(services.FirstID + i)
	}
	return rows, nil
}

// Watch sends a stream of n carts.
func (*Store) Watch(n *Number, stream Shop_WatchServer) error {
	return SendCarts(int(n.GetValue()), stream.Send)
}

// Feed returns the number of carts in a stream.
func (*Store) Feed(stream Shop_FeedServer) error {
	n, err := CountCarts(stream.Recv)
	if err != nil {
		return err
	}
	return stream.SendAndClose(&Number{Value: int64(n)})
}
