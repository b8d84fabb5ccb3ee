// Package newer is the service of package older after some usual refactorings.
package newer

import "context"

//go:generate go tool mpreggen -prefix ledger Ledger
//mpreggen:changes Ledger

// Ledger has a method for each refactoring.
type Ledger interface {
	Exchanged(ctx context.Context, to, from Name) (string, error)
	RenamedParam(ctx context.Context, source, target Name) (string, error)
	InsertedResult(ctx context.Context, who Name) (net, total int, err error)
	InsertedUnnamed(ctx context.Context, who Name) (int, int, int, error)
	ReorderedResults(ctx context.Context, who Name) (total, tax, net int, err error)
	RenamedResult(ctx context.Context, who Name) (sum int, err error)
	FirstResult(ctx context.Context, entry *Entry) (previous Entry, err error)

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

type (
	// A Name is unchanged.
	Name string
	// Plain has a renamed field.
	Plain struct{ Cents int }
	// Optional has a renamed field that JSON may omit.
	Optional struct {
		Cents int `json:",omitempty"`
	}
	// Nested has a renamed field far within.
	Nested struct{ Parts map[string][]*Plain }
	// A Holder has renamed fields that a method fills in.
	Holder struct {
		Inner *Plain
		Cents int `json:"cents,omitempty"`
	}
	// An Entry has a new tag.
	Entry struct {
		ID int `json:"id"`
	}
	// A Row has moved its ID into a Meta.
	Row struct {
		Meta

		Size int
	}
	// A Meta is new.
	Meta struct{ ID int }
	// A Card has lost a field.
	Card struct{ ID int }
	// A Status has a new member, and text methods.
	Status int
	// A Scope has a new member, and no text methods.
	Scope int
	// Cents is unchanged.
	Cents int
)

// The statuses.
const (
	Open Status = iota
	Held
	Paid
)

// The scopes.
const (
	Own Scope = iota
	Team
	All
)

// Fee has risen.
const Fee Cents = 35
