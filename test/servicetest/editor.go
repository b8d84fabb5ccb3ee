package servicetest

import (
	"context"
	"encoding/json"
	"io"
	"iter"
)

//go:generate go tool mpreggen -prefix editor Editor
//mpreggen:changes Editor

// Editor changes its arguments, and has no hidden fields.
type Editor interface {
	Transfer(ctx context.Context, from, to *Wallet, cents int) error
	Pay(ctx context.Context, wallets ...*Wallet) (total int, err error)
	Add(ctx context.Context, to, from []int) error
	Merge(ctx context.Context, to, from map[string]int) error
	Sort(ctx context.Context, thread *Comment) error
	Update(ctx context.Context, update Update) (Update, error)
	Deposit(ctx context.Context, wallet *Wallet, coins iter.Seq2[Coin, error]) (count int, err error)
	Copy(ctx context.Context, wallet *Wallet, from io.Reader) (count int64, err error)
}

// A Wallet holds money.
type Wallet struct {
	Cents int `json:"cents"`
}

// A Coin has a rule.
type Coin struct {
	Cents int `json:"cents" validate:"min=1"`
}

// A Comment is a tree.
type Comment struct {
	Votes   int
	Replies []*Comment
}

// An Update tells "keep" from "clear" by a pointer.
type Update struct {
	Tags *[]string       `json:"tags,omitempty"`
	Note **string        `json:"note,omitempty"`
	Raw  json.RawMessage `json:"raw,omitempty"`
}
