package shoppb

import (
	"errors"
	"io"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/mpreg/mpreg/bench/services"
)

// NewOrder returns [services.NewOrder] as a message.
func NewOrder() *Order {
	o := services.NewOrder()
	c := o.Customer
	m := &Order{
		Id: o.ID, Number: o.Number, Status: string(o.Status),
		Customer: &Customer{Id: c.ID, Name: c.Name, Email: c.Email, Phone: c.Phone},
		Shipping: addressOf(o.Shipping), Billing: addressOf(*o.Billing), Labels: o.Labels, Note: o.Note,
		TotalCents: o.TotalCents, Events: eventsOf(o.Events), Created: timestamppb.New(o.Created), Updated: timestamppb.New(o.Updated),
	}
	for _, l := range o.Lines {
		m.Lines = append(m.Lines, &Line{
			Id: l.ID, Sku: l.SKU, Title: l.Title, Quantity: l.Quantity, UnitCents: l.UnitCents, TaxRate: l.TaxRate, Gift: l.Gift,
		})
	}
	return m
}

// NewDecimalOrder returns [services.NewDecimalOrder] as a message, which holds UUIDs and decimals as strings.
func NewDecimalOrder() *DecimalOrder {
	o := services.NewDecimalOrder()
	c := o.Customer
	m := &DecimalOrder{
		Id: o.ID.String(), Number: o.Number, Status: string(o.Status),
		Customer: &DecimalCustomer{Id: c.ID.String(), Name: c.Name, Email: c.Email, Phone: c.Phone},
		Shipping: addressOf(o.Shipping), Billing: addressOf(*o.Billing), Labels: o.Labels, Note: o.Note,
		Total: o.Total.String(), Events: eventsOf(o.Events), Created: timestamppb.New(o.Created), Updated: timestamppb.New(o.Updated),
	}
	for _, l := range o.Lines {
		m.Lines = append(m.Lines, &DecimalLine{
			Id: l.ID.String(), Sku: l.SKU, Title: l.Title, Quantity: l.Quantity,
			UnitPrice: l.UnitPrice.String(), TaxRate: l.TaxRate, Gift: l.Gift,
		})
	}
	return m
}

func addressOf(a services.Address) *Address {
	return &Address{Name: a.Name, Street: a.Street, City: a.City, Zip: a.Zip, Country: a.Country}
}

func eventsOf(events []services.Event) (messages []*Event) {
	for _, e := range events {
		messages = append(messages, &Event{Status: string(e.Status), At: timestamppb.New(e.At)})
	}
	return messages
}

// NewRows returns [services.NewRows] as a message.
func NewRows() *Rows {
	m := &Rows{}
	for _, r := range services.NewRows() {
		m.Rows = append(m.Rows, &Row{
			Id: r.ID, Number: r.Number, Status: string(r.Status), Customer: r.Customer, Email: r.Email,
			Items: r.Items, TotalCents: r.TotalCents, Created: timestamppb.New(r.Created),
		})
	}
	return m
}

// SendCarts sends the items of [services.Carts].
func SendCarts(n int, send func(*Cart) error) error {
	for i := range n {
		if err := send(&Cart{Id: int64(i), Article: services.StreamedArticle, Cents: services.CartCents}); err != nil {
			return err
		}
	}
	return nil
}

// CountCarts is [services.CountCarts] for a gRPC stream.
func CountCarts(receive func() (*Cart, error)) (int, error) {
	for n := 0; ; n++ {
		cart, err := receive()
		switch {
		case err == nil:
			err = services.CheckPosition(cart.GetId(), n)
		case errors.Is(err, io.EOF):
			return n, nil
		}
		if err != nil {
			return n, err
		}
	}
}
