// Package services compares the CPU time of calls that mpreggen generates with and without -exact.
package services

import (
	"context"
	"time"
)

//go:generate go tool mpreggen Plain
//go:generate go tool mpreggen -exact Exact
//mpreggen:accept Plain.Create Plain.CreateAll

// Plain is generated without -exact.
type Plain interface {
	Get(ctx context.Context, id int) (*Order, error)
	List(ctx context.Context, limit int) ([]*Order, error)
	Save(ctx context.Context, orders []Order) error
	Create(ctx context.Context, order *Order) error
	CreateAll(ctx context.Context, orders []*Order) error
}

// Exact is the same interface, generated with -exact.
type Exact = Plain

// An Order loses nothing in either mode, so both send the same data.
type Order struct {
	ID       int       `json:"id"`
	Customer *Customer `json:"customer"`
	Article  string    `json:"article"`
	Cents    int64     `json:"cents"`
	Tags     []string  `json:"tags"`
	Placed   time.Time `json:"placed"`
}

// A Customer has placed an order.
type Customer struct {
	ID    int    `json:"id"`
	Name  string `json:"name"`
	Email string `json:"email"`
}
