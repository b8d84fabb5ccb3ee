package main

import (
	"context"
	"iter"

	"github.com/mpreg/mpreg"
)

// A value is an entry of a table of inputs.
type value struct {
	value any
	staticType
}

// A staticType has what needs the type of a value at compile time.
type staticType struct {
	result, item func(ctx context.Context, c *mpreg.Client, id string) (any, error)

	// functions take and return the type, so that their schemas describe it. The keys are routes.
	functions map[string]*mpreg.Function
}

func of[T any](v T) value {
	return value{v, staticType{
		result: typedResult[T],
		item:   typedItem[T],
		functions: map[string]*mpreg.Function{
			"call-schema":   mpreg.Func(func(x T) T { return x }, mpreg.Params("x")),
			"stream-schema": mpreg.Func(func(items iter.Seq2[T, error]) iter.Seq2[T, error] { return items }),
		},
	}}
}

func (v value) input(name string) input {
	return input{names: []string{name}, sent: v.value, declared: v.value, static: &v.staticType}
}

func typedResult[T any](ctx context.Context, c *mpreg.Client, id string) (any, error) {
	return mpreg.Call[T](ctx, c, "make", id)
}

func typedItem[T any](ctx context.Context, c *mpreg.Client, id string) (last any, err error) {
	for last, err = range mpreg.Stream[T](ctx, c, "make_stream", id) {
		if err != nil {
			break
		}
	}
	return last, err
}
