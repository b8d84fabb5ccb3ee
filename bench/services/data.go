package services

import (
	"fmt"
	"iter"
	"time"

	"github.com/google/uuid"
	"github.com/shopspring/decimal"
)

// The sizes of the data.
const (
	OrderLines = 12
	ListLength = 100
)

// StreamedArticle is the article of each cart in a stream.
const StreamedArticle = "fountain pen"

var (
	// epoch has a fraction of a second, as times from a clock or a database do. A whole second is cheaper to encode.
	epoch    = time.Date(2026, 3, 14, 9, 26, 53, 589793000, time.UTC)
	statuses = []Status{"placed", "paid", "packed", "shipped"}
)

// NewOrder returns an order of about 2 kB. Neither it nor its lines have IDs yet.
func NewOrder() *Order {
	home := Address{Name: "Customer 4711", Street: "1200 Harbour Street, Unit 14", City: "Portland", Zip: "97201", Country: "US"}
	o := &Order{
		Number:     "SO-2026-0048213",
		Status:     "shipped",
		Customer:   &Customer{ID: 4711, Name: "Customer 4711", Email: "customer4711@example.com", Phone: "+1 555 0100"},
		Shipping:   home,
		Billing:    &home,
		Labels:     map[string]string{"channel": "web", "campaign": "spring-2026", "warehouse": "pdx-2"},
		Note:       "Please leave the parcel with the front desk if nobody answers the door.",
		TotalCents: 48213,
		Created:    epoch,
		Updated:    epoch.Add(26*time.Hour + 17*time.Microsecond),
	}
	for i := range OrderLines {
		o.Lines = append(o.Lines, Line{
			SKU:       fmt.Sprintf("SKU-%06d", 1371*i+7),
			Title:     fmt.Sprintf("Fountain pen, steel nib, model %d", 100+37*i),
			Quantity:  int32(1 + i%3),
			UnitCents: int64(1250 + 99*i),
			TaxRate:   0.19,
			Gift:      i%5 == 0,
		})
	}
	for i, status := range statuses {
		o.Events = append(o.Events, Event{Status: status, At: epoch.Add(time.Duration(i) * 7777777 * time.Millisecond)})
	}
	return o
}

// NewDecimalOrder returns the order of [NewOrder] with 14 UUIDs and 13 decimals, which are the same in every process.
func NewDecimalOrder() *DecimalOrder {
	id := func(name string) uuid.UUID { return uuid.NewSHA1(uuid.NameSpaceOID, []byte(name)) }
	o := NewOrder()
	c := o.Customer
	d := &DecimalOrder{
		ID: id(o.Number), Number: o.Number, Status: o.Status,
		Customer: &DecimalCustomer{ID: id(c.Name), Name: c.Name, Email: c.Email, Phone: c.Phone},
		Shipping: o.Shipping, Billing: o.Billing, Labels: o.Labels, Note: o.Note,
		Total: decimal.New(o.TotalCents, -2), Events: o.Events, Created: o.Created, Updated: o.Updated,
	}
	for _, l := range o.Lines {
		d.Lines = append(d.Lines, DecimalLine{
			ID: id(l.SKU), SKU: l.SKU, Title: l.Title, Quantity: l.Quantity,
			UnitPrice: decimal.New(l.UnitCents, -2), TaxRate: l.TaxRate, Gift: l.Gift,
		})
	}
	return d
}

// NewRows returns [ListLength] rows, whose IDs count up from [OrderID].
func NewRows() []Row {
	rows := make([]Row, ListLength)
	for i := range rows {
		customer := 1000 + 7919*i%9000
		rows[i] = Row{
			ID:         int64(OrderID + i),
			Number:     fmt.Sprintf("SO-2026-%07d", OrderID+i),
			Status:     statuses[i%len(statuses)],
			Customer:   fmt.Sprintf("Customer %d", customer),
			Email:      fmt.Sprintf("customer%d@example.com", customer),
			Items:      int32(1 + i%9),
			TotalCents: int64(1250 + 991*i),
			Created:    epoch.Add(time.Duration(i) * 777777 * time.Millisecond),
		}
	}
	return rows
}

// Carts returns a stream of n carts, whose IDs count up from 0.
func Carts(n int) iter.Seq2[Cart, error] {
	return func(yield func(Cart, error) bool) {
		for i := range n {
			if !yield(Cart{ID: int64(i), Article: StreamedArticle, Cents: CartCents}, nil) {
				return
			}
		}
	}
}

// CountCarts consumes a stream of [Carts], and checks their order.
func CountCarts(carts iter.Seq2[Cart, error]) (n int, _ error) {
	for cart, err := range carts {
		if err == nil {
			err = CheckPosition(cart.ID, n)
		}
		if err != nil {
			return n, err
		}
		n++
	}
	return n, nil
}

// CheckPosition returns an error unless the cart with the given ID belongs at position i of a stream.
func CheckPosition(id int64, i int) error {
	if id != int64(i) {
		return fmt.Errorf("item %d of the stream has the ID %d", i, id)
	}
	return nil
}

// CheckLines returns an error unless an order with n lines is complete.
func CheckLines(n int) error {
	if n != OrderLines {
		return fmt.Errorf("the order has %d lines, want %d", n, OrderLines)
	}
	return nil
}
