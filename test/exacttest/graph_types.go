package exacttest

import (
	"context"
	"iter"
)

// A source makes random values. It fails for a seed that is a multiple of 8, and Watch does so after its items.
type source[T any] interface {
	Make(ctx context.Context, seed uint64) (T, error)
	List(ctx context.Context, seed uint64) ([]T, error)
	Watch(ctx context.Context, seed uint64) iter.Seq2[T, error]
}

// A sink takes the values of a source.
type sink[T any] interface {
	Edit(ctx context.Context, seed uint64, value T) (T, error)
	Merge(ctx context.Context, values []T) ([]T, error)
	Drain(ctx context.Context, values iter.Seq2[T, error]) ([]T, error)
	Pack(ctx context.Context, first T, rest ...T) (Pack[T], error)
	Unpack(ctx context.Context, pack Pack[T]) (T, error)
}

// A Pack has one field that is promoted, and one that is omitted if it is empty.
type Pack[T any] struct {
	Head[T]

	Rest []T `json:"rest,omitempty"`
}

// A Head is embedded.
type Head[T any] struct {
	First T `json:"first"`
}
