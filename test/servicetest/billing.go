package servicetest

import "context"

// Billing is the interface that the manual shows.
//
//go:generate go tool mpreggen -prefix billing Billing
type Billing interface {
	// Charge bills a customer.
	Charge(ctx context.Context, customer string, total Money) (Receipt, error)
}

// Money is an amount in cents.
type Money int64

// A Receipt confirms a charge.
type Receipt struct{ Text string }
