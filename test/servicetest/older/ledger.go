// Package older is the release of a service before the refactorings of package newer.
package older

import "context"

//go:generate go tool mpreggen -prefix ledger Ledger
//mpreggen:changes Ledger

// Ledger has a method for each refactoring.
type Ledger interface {
	Exchanged(ctx context.Context, from, to Name) (string, error)
	RenamedParam(ctx context.Context, from, to Name) (string, error)
	InsertedResult(ctx context.Context, who Name) (total int, err error)
	InsertedUnnamed(ctx context.Context, who Name) (int, int, error)
	ReorderedResults(ctx context.Context, who Name) (net, total int, err error)
	RenamedResult(ctx context.Context, who Name) (total int, err error)
	FirstResult(ctx context.Context, entry *Entry) error

	Plain(ctx context.Context, value Plain) (Plain, error)
	Optional(ctx context.Context, value Optional) (Optional, error)
	Nested(ctx context.Context, value Nested) (Nested, error)
	Fill(ctx context.Context, value *Holder, how string) error
	Tagged(ctx context.Context, entry *Entry, fail bool) error
	Embedded(ctx context.Context, row *Row, fail bool) (Row, error)
	Grown(ctx context.Context, card *Card) error

	Next(ctx context.Context, status Status) (Status, error)
	Allow(ctx context.Context, scope Scope) error
	Charge(ctx context.Context, fee Cents) error
}

//nolint:revive // package newer describes them
type (
	Name     string
	Plain    struct{ Amount int }
	Optional struct {
		Amount int `json:",omitempty"`
	}
	Nested struct{ Parts map[string][]*Plain }
	Holder struct {
		Inner  *Plain
		Amount int `json:"amount,omitempty"`
	}
	Entry struct{ ID int }
	Row   struct{ ID, Size int }
	Card  struct {
		ID    int
		Email string
	}
	Status int
	Scope  int
	Cents  int
)

// The statuses.
const (
	Open Status = iota
	Paid
)

// The scopes.
const (
	Own Scope = iota
	All
)

// Fee is no member of an enum.
const Fee Cents = 30
