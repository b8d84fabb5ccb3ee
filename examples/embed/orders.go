package main

import (
	"slices"
	"sync"

	"github.com/mpreg/mpreg"
)

// unknownProduct is the error code for a product that is not sold here.
const unknownProduct mpreg.Code = 2001

// Order is what a customer sends. Its validate tags are checked before place
// runs, whether the order arrived over HTTP or WebSocket.
type Order struct {
	Product  string `json:"product" validate:"required"`
	Quantity int    `json:"quantity" validate:"gte=1,lte=100"`
}

// Receipt confirms an accepted order.
type Receipt struct {
	ID int `json:"id"` // starts at 1
	Order
	Cents int `json:"cents"`
}

// book records orders. Its methods are registered as the node's functions. They
// do not depend on HTTP, and use mpreg only to attach a code to an error. It is
// safe for concurrent use.
type book struct {
	prices map[string]int // in cents; read-only

	mu       sync.Mutex
	receipts []Receipt
}

func newBook(prices map[string]int) *book {
	return &book{prices: prices, receipts: []Receipt{}} // non-nil, so that it encodes as [] rather than null
}

func (b *book) place(o Order) (Receipt, error) {
	price, ok := b.prices[o.Product]
	if !ok {
		return Receipt{}, mpreg.Errorf(unknownProduct, "%q is not sold here", o.Product)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	r := Receipt{ID: len(b.receipts) + 1, Order: o, Cents: price * o.Quantity}
	b.receipts = append(b.receipts, r)
	return r, nil
}

func (b *book) list() []Receipt {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.receipts)
}
