// Package graphs has the interfaces of the call graphs in the README and docs/guides/call-graphs.md. Its examples run those
// graphs.
package graphs

import (
	"context"
	"iter"
)

// Tickets sells seats.
//
//go:generate go tool mpreggen -prefix tickets Tickets
type Tickets interface {
	Book(ctx context.Context, order Order) (Booking, error)
	Mine(ctx context.Context) ([]Booking, error)
	Show(ctx context.Context, id ShowID) (Show, error)
	Next(ctx context.Context) (ShowID, error)
}

// A ShowID identifies a [Show].
type ShowID int

// A Show is a performance.
type Show struct{ Title string }

// An Order asks for seats.
type Order struct {
	Show  ShowID `json:"show_id"`
	Seats int    `json:"seats"`
}

// A Booking confirms an [Order].
type Booking struct {
	Show  ShowID `json:"show_id"`
	Seats int    `json:"seats,omitempty"`
}

// Index searches one region or shard.
//
//go:generate go tool mpreggen -prefix index Index
//mpreggen:readonly Index
type Index interface {
	Search(ctx context.Context, query string) ([]string, error)
	Rank(ctx context.Context, hits ...[]string) ([]string, error)
}

// Pages renders the results of a search.
//
//go:generate go tool mpreggen -prefix pages Pages
//mpreggen:readonly Pages
type Pages interface {
	Ads(ctx context.Context, query string) ([]string, error)
	Merge(ctx context.Context, hits [][]string) ([]string, error)
	Render(ctx context.Context, hits, ads []string) (string, error)
}

// Logs counts the lines of files.
//
//go:generate go tool mpreggen -prefix logs Logs
type Logs interface {
	List(ctx context.Context) ([]string, error)
	Count(ctx context.Context, file string) (int, error)
	Sum(ctx context.Context, counts iter.Seq2[int, error]) (int, error)
}

// Library lends books.
//
//go:generate go tool mpreggen -prefix library Library
//mpreggen:changes Library.Join
type Library interface {
	Join(ctx context.Context, member *Member) error
	Loans(ctx context.Context, memberID int) (open, overdue int, err error)
}

// A Member borrows books.
type Member struct {
	ID   int    `json:"id"`
	Name string `json:"name"`
}
