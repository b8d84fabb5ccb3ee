package main

import (
	"context"
	"errors"
	"iter"

	"github.com/mpreg/mpreg"
)

// These are the names of the functions. take has the value as its parameter, and give as its result. The others take and give
// a box, a stream or a list of it.
const (
	take       = "take"
	give       = "give"
	takeBox    = "take_box"
	giveBox    = "give_box"
	takeStream = "take_stream"
	giveStream = "give_stream"
	takeList   = "take_list"
)

// A value is something that calls carry, with functions for its type.
type value struct {
	data     any
	register func(*mpreg.Server) error
	bind     func(*mpreg.Client) call // returns a typed call that sends the value, and gets it back
	stream   func(*mpreg.Client) call // returns a typed call of giveStream
}

// A box holds a value beside a field that a graph fills in.
type box[T any] struct {
	Value T
	Slot  int
}

// streamItems is the length of each stream and fan-out.
const streamItems = 3

func newValue[T any](data T) value {
	v := value{data: data}
	echo := mpreg.Def[func(context.Context, T) (T, error)]("give_back")
	stream := mpreg.Def[func(context.Context) iter.Seq2[T, error]](giveStream)
	v.register = func(s *mpreg.Server) error {
		return errors.Join(
			echo.Register(s, func(_ context.Context, x T) (T, error) { return x, nil }, nil, mpreg.Idempotent()),
			stream.Register(s, func(context.Context) iter.Seq2[T, error] { return repeat(data) }, nil),
			s.Register(take, mpreg.Func(func(T) int { return 1 }, mpreg.Idempotent(), mpreg.Params("x"))),
			s.Register(give, mpreg.Func(func() T { return data }, mpreg.Idempotent())),
			s.Register(takeBox, func(box[T]) int { return 1 }),
			s.Register(giveBox, func() box[T] { return box[T]{Value: data} }),
			s.Register(takeStream, consume[T]),
			s.Register(takeList, func([]T) int { return 1 }))
	}
	v.bind = func(c *mpreg.Client) call {
		stub := echo.Bind(c)
		return func(ctx context.Context) error {
			_, err := stub(ctx, data)
			return err
		}
	}
	v.stream = func(c *mpreg.Client) call {
		stub := stream.Bind(c)
		return func(ctx context.Context) error { return consume(stub(ctx)) }
	}
	return v
}

func repeat[T any](item T) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		for range streamItems {
			if !yield(item, nil) {
				return
			}
		}
	}
}

func consume[T any](items iter.Seq2[T, error]) error {
	for _, err := range items {
		if err != nil {
			return err
		}
	}
	return nil
}
