package shoppb

import (
	"cmp"
	"context"
	"errors"

	"github.com/google/uuid"
	"github.com/shopspring/decimal"

	"github.com/mpreg/mpreg/bench/services"
)

// Store is [services.Store] for gRPC.
type Store struct {
	UnimplementedShopServer
	order   *Order
	decimal *DecimalOrder
	rows    *Rows
	model   *services.DecimalOrder // of decimal
}

// NewStore returns a store whose results are built in advance.
func NewStore() *Store {
	return &Store{order: NewOrder(), decimal: NewDecimalOrder(), rows: NewRows(), model: services.NewDecimalOrder()}
}

// Quote returns the cart with an ID and a price.
func (*Store) Quote(_ context.Context, cart *Cart) (*Cart, error) {
	cart.Id, cart.Cents = services.CartID, services.CartCents
	return cart, nil
}

// Get returns the order.
func (s *Store) Get(context.Context, *Number) (*Order, error) { return s.order, nil }

// FormattedOrderID asks for an order whose UUIDs and decimals are formatted for each call.
const FormattedOrderID = services.OrderID + 1

// GetDecimal returns the order with UUIDs and decimals.
func (s *Store) GetDecimal(_ context.Context, id *Number) (*DecimalOrder, error) {
	if id.GetValue() == FormattedOrderID && !isFormattedAs(s.model, s.decimal) {
		return nil, errors.New("the order differs from its message")
	}
	return s.decimal, nil
}

// isFormattedAs formats the UUIDs and decimals of o. Comparing them with m saves a copy of that, which would add other costs.
func isFormattedAs(o *services.DecimalOrder, m *DecimalOrder) bool {
	same := o.ID.String() == m.GetId() && o.Customer.ID.String() == m.GetCustomer().GetId() && o.Total.String() == m.GetTotal()
	for i, line := range m.GetLines() {
		same = same && o.Lines[i].ID.String() == line.GetId() && o.Lines[i].UnitPrice.String() == line.GetUnitPrice()
	}
	return same
}

// ParseOrder parses the UUIDs and decimals of an order.
func ParseOrder(m *DecimalOrder) error {
	_, err := uuid.Parse(m.GetCustomer().GetId())
	parse := func(id, amount string) {
		_, idErr := uuid.Parse(id)
		_, amountErr := decimal.NewFromString(amount)
		err = cmp.Or(err, idErr, amountErr)
	}
	parse(m.GetId(), m.GetTotal())
	for _, line := range m.GetLines() {
		parse(line.GetId(), line.GetUnitPrice())
	}
	return err
}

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
