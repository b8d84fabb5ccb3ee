package doctest_test

import (
	"database/sql"
	"errors"
	"fmt"

	"github.com/mpreg/mpreg"
)

type StockError struct {
	Item string `json:"item"`
	Left int    `json:"left"`
}

func (e *StockError) Error() string { return fmt.Sprintf("only %d of %s left", e.Left, e.Item) }

func Example_errorRegistered() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()

	mpreg.RegisterError(2101, sql.ErrNoRows)      // a sentinel, for errors.Is
	mpreg.RegisterError(2102, (*StockError)(nil)) // a type, for errors.As

	server.MustRegister("order", func(item string) error {
		if item != "tea" {
			return fmt.Errorf("looking up %s: %w", item, sql.ErrNoRows)
		}
		return &StockError{Item: item, Left: 2}
	})
	for _, item := range []string{"tea", "milk"} {
		_, err := client.Call(ctx, "order", item)
		if stock, ok := errors.AsType[*StockError](err); ok {
			fmt.Println(stock.Left, "left")
		} else if errors.Is(err, sql.ErrNoRows) {
			fmt.Println("no such item")
		}
	}
	// Output:
	// 2 left
	// no such item
}

var ErrCacheMiss = mpreg.Errorf(2103, "cache miss")

func Example_errorSentinel() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()

	server.MustRegister("get", func() error { return ErrCacheMiss })
	_, err := client.Call(ctx, "get")
	fmt.Println(errors.Is(err, ErrCacheMiss))
	// Output: true
}
