package doctest_test

import (
	"context"
	"fmt"

	"github.com/mpreg/mpreg"
)

// These examples back docs/guides/functions.md.

type Money struct {
	Cents    int64  `json:"cents"`
	Currency string `json:"currency"`
}

const Charge mpreg.Def[func(ctx context.Context, user string, total Money) (string, error)] = "payment.Charge"

func Example_guideDefinitions() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	charge := func(_ context.Context, user string, total Money) (string, error) {
		return fmt.Sprint(user, " paid ", total), nil
	}

	err := Charge.Register(server, charge, []string{"region=eu"}, mpreg.MaxConcurrent(8))
	check(err)

	receipt, err := Charge.Bind(client, mpreg.Key("ada"))(ctx, "ada", Money{1999, "EUR"})
	fmt.Println(receipt, err)

	r := mpreg.NewRequest()
	r.Add(string(Charge), "ada", Money{1999, "EUR"})
	response, err := client.Do(ctx, r)
	check(err)
	fmt.Println(response.Results[string(Charge)])
	// Output:
	// ada paid {1999 EUR} <nil>
	// "ada paid {1999 EUR}"
}

func Example_guideDefinitionCheck() {
	server, client, stop := serve(mpreg.Config{Name: "payments-2"})
	defer stop()
	type money struct{ Cents, Currency string }
	server.MustRegister("payment.Charge", func(string, money) string { return "" })

	if err := Charge.Check(ctx, client); err != nil {
		fmt.Println(err)
	}
	// Output:
	// mpreg: invalid_argument: incompatible provider: args[1].cents: callers may send an integer, but the function takes a string (function "payment.Charge", node "payments-2", not executed)
}
