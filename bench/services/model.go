package services

import (
	"time"

	"github.com/google/uuid"
	"github.com/shopspring/decimal"
)

// A Cart is the small struct, and the item of streams.
type Cart struct {
	ID      int64
	Article string
	Cents   int
}

// An Order has the parts of a typical model: nested structs, pointers, slices, a map and times.
type Order struct {
	ID         int64             `json:"id"`
	Number     string            `json:"number"`
	Status     Status            `json:"status"`
	Customer   *Customer         `json:"customer"`
	Shipping   Address           `json:"shipping"`
	Billing    *Address          `json:"billing,omitempty"`
	Lines      []Line            `json:"lines"`
	Labels     map[string]string `json:"labels,omitempty"`
	Note       string            `json:"note,omitempty"`
	TotalCents int64             `json:"total_cents"`
	Events     []Event           `json:"events"`
	Created    time.Time         `json:"created"`
	Updated    time.Time         `json:"updated"`
}

// Status says how far an order has come.
type Status string

// A Customer has placed an order.
type Customer struct {
	ID    int64  `json:"id"`
	Name  string `json:"name"`
	Email string `json:"email"`
	Phone string `json:"phone,omitempty"`
}

// An Address receives a parcel or a bill.
type Address struct {
	Name    string `json:"name"`
	Street  string `json:"street"`
	City    string `json:"city"`
	Zip     string `json:"zip"`
	Country string `json:"country"`
}

// A Line is one article of an order.
type Line struct {
	ID        int64   `json:"id"`
	SKU       string  `json:"sku"`
	Title     string  `json:"title"`
	Quantity  int32   `json:"quantity"`
	UnitCents int64   `json:"unit_cents"`
	TaxRate   float64 `json:"tax_rate"`
	Gift      bool    `json:"gift,omitempty"`
}

// An Event is a change of an order's status.
type Event struct {
	Status Status    `json:"status"`
	At     time.Time `json:"at"`
}

// A Row summarizes an order in a list.
type Row struct {
	ID         int64     `json:"id"`
	Number     string    `json:"number"`
	Status     Status    `json:"status"`
	Customer   string    `json:"customer"`
	Email      string    `json:"email"`
	Items      int32     `json:"items"`
	TotalCents int64     `json:"total_cents"`
	Created    time.Time `json:"created"`
}

// The marshal methods of a decimal preserve its value.
//mpreggen:accept decimal.Decimal

// A DecimalOrder is an [Order] with UUIDs for its IDs and decimals for its amounts. Both travel through their marshal methods.
type DecimalOrder struct {
	ID       uuid.UUID         `json:"id"`
	Number   string            `json:"number"`
	Status   Status            `json:"status"`
	Customer *DecimalCustomer  `json:"customer"`
	Shipping Address           `json:"shipping"`
	Billing  *Address          `json:"billing,omitempty"`
	Lines    []DecimalLine     `json:"lines"`
	Labels   map[string]string `json:"labels,omitempty"`
	Note     string            `json:"note,omitempty"`
	Total    decimal.Decimal   `json:"total"`
	Events   []Event           `json:"events"`
	Created  time.Time         `json:"created"`
	Updated  time.Time         `json:"updated"`
}

// A DecimalCustomer is the [Customer] of a [DecimalOrder].
type DecimalCustomer struct {
	ID    uuid.UUID `json:"id"`
	Name  string    `json:"name"`
	Email string    `json:"email"`
	Phone string    `json:"phone,omitempty"`
}

// A DecimalLine is a [Line] of a [DecimalOrder].
type DecimalLine struct {
	ID        uuid.UUID       `json:"id"`
	SKU       string          `json:"sku"`
	Title     string          `json:"title"`
	Quantity  int32           `json:"quantity"`
	UnitPrice decimal.Decimal `json:"unit_price"`
	TaxRate   float64         `json:"tax_rate"`
	Gift      bool            `json:"gift,omitempty"`
}
