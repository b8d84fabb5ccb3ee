package servicetest

import (
	"context"
	"io"
	"iter"
	clock "time"
)

//go:generate go tool mpreggen -prefix accounts Accounts
//go:generate go tool mpreggen -prefix bank Bank
//mpreggen:readonly Accounts Bank
//mpreggen:accept Sample.hidden

// A Repository stores records by ID.
type Repository[T any] interface {
	// Load returns a record.
	Load(ctx context.Context, id int) (*T, error)
	// Save replaces a record, or deletes it if record is nil.
	Save(ctx context.Context, id int, record *T) error
}

// Accounts is an alias of an instance.
type Accounts = Repository[Account]

// An Account has a field with the name of a parameter of Save.
type Account struct {
	ID      int `json:"id"`
	Balance Money
	Opened  clock.Time
	Tags    []string
	Limits  map[string]int
}

// Statements has each form of stream.
type Statements interface {
	Balances(ctx context.Context, ids ...int) iter.Seq2[Money, error]
	Sum(context.Context, iter.Seq2[Money, error]) (Money, error)
	Upload(ctx context.Context, _ string, body io.Reader) ([]byte, error)
}

// Bank calls Accounts.
type Bank interface {
	Statements
	Withdraw(c context.Context, mpreg int, amount Money) (left Money, err error) // Its names clash with generated ones.
	Echo(ctx context.Context, sample *Sample, rest ...int) (Sample, error)
}

// A Sample has the fields that plain JSON would change.
type Sample struct {
	Omitted []int `json:",omitempty"`
	Rest    []int
	Any     any
	hidden  int
}
