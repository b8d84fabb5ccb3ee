package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
)

// Forms has the forms of methods that the random services lack.
type Forms interface {
	Ping(ctx context.Context) error
	Number(ctx context.Context, accounts ...*Account) (int, error)
	Repeat(ctx context.Context, account Account, times int) iter.Seq2[Account, error]
	Last(ctx context.Context, accounts iter.Seq2[Account, error]) (Account, error)
	Read(ctx context.Context, into *Account, hash io.Reader) error
}

// An Account has fields that its public JSON would lose.
type Account struct {
	ID       int    `json:"id"`
	Hash     []byte `json:"-"`
	Password Secret
}

type forms struct{}

func (forms) Ping(context.Context) error { return nil }

func (forms) Number(_ context.Context, accounts ...*Account) (int, error) {
	for i, a := range accounts {
		a.ID = i + 1
	}
	return len(accounts), nil
}

// Repeat fails after its items if there are more than two.
func (forms) Repeat(_ context.Context, a Account, times int) iter.Seq2[Account, error] {
	return func(yield func(Account, error) bool) {
		for range times {
			if a.ID++; !yield(a, nil) {
				return
			}
		}
		if times > 2 {
			yield(Account{}, errRandom)
		}
	}
}

func (forms) Last(_ context.Context, accounts iter.Seq2[Account, error]) (last Account, err error) {
	for last, err = range accounts {
		if err != nil {
			break
		}
	}
	return last, err
}

func (forms) Read(_ context.Context, into *Account, hash io.Reader) (err error) {
	into.Hash, err = io.ReadAll(hash)
	return err
}

// useForms calls each method, and describes all that a caller can see.
func useForms(ctx context.Context, f Forms) string {
	var out strings.Builder
	note := func(method string, err error, values ...any) {
		if errors.Is(err, errRandom) {
			err = errRandom
		}
		fmt.Fprintf(&out, "%s: %#v, %v\n", method, values, err)
	}
	note("Ping", f.Ping(ctx))
	a, b := Account{Hash: []byte{0, 255}, Password: "a"}, Account{Hash: []byte{}, Password: "b"}
	n, err := f.Number(ctx, &a, &b)
	note("Number", err, n, a, b)
	for item, err := range f.Repeat(ctx, a, 3) {
		note("Repeat", err, item)
	}
	last, err := f.Last(ctx, forms{}.Repeat(ctx, b, 2))
	note("Last", err, last)
	err = f.Read(ctx, &b, strings.NewReader("\x00\xff"))
	note("Read", err, b)
	return out.String()
}
