package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/mpreg/mpreg"
)

// connect returns a client that takes its URL, CA and token from the
// environment. Its calls wait for providers that are still starting.
func connect() (*mpreg.Client, error) {
	cfg, err := mpreg.ConfigFromEnv()
	if err != nil {
		return nil, err
	}
	url, _, err := mpreg.LookupEnv("MPREG_URL")
	if err != nil {
		return nil, err
	}
	opts := []mpreg.ClientOption{mpreg.WaitForRoute(), mpreg.Timeout(time.Minute)}
	if cfg.TLSCA != "" {
		trust, err := mpreg.TLSFromFiles(mpreg.TLSFiles{CA: cfg.TLSCA})
		if err != nil {
			return nil, err
		}
		opts = append(opts, trust)
	}
	if cfg.TokenFile != "" {
		token, err := mpreg.TokenFromFile(cfg.TokenFile)
		if err != nil {
			return nil, err
		}
		opts = append(opts, token)
	}
	return mpreg.NewClient(cmp.Or(url, "ws://127.0.0.1:6747"), opts...), nil
}

// tour uses the service as another program would.
func tour(ctx context.Context, client *mpreg.Client, out io.Writer) error {
	for _, region := range []string{"eu", "us"} {
		for p, err := range ImportOrders.Bind(client, mpreg.At(at(region)))(ctx, samples(21_000)) {
			if err != nil {
				return err
			}
			fmt.Fprintf(out, "%s: imported %d of %d\n", region, p.Done, p.Of)
		}
	}

	// A running store may have been built from another version of api.go.
	if err := GetOrder.Check(ctx, client); err != nil {
		return err
	}
	getOrder := GetOrder.Bind(client, mpreg.At(at("eu")))
	for _, id := range []int{7, 99_999} {
		switch order, err := getOrder(ctx, id); {
		case errors.Is(err, ErrNoOrder):
			fmt.Fprintf(out, "order %d: not found\n", id)
		case err != nil:
			return err
		default:
			fmt.Fprintf(out, "order %d: %s\n", id, order.Article)
		}
	}

	// The two exports run in parallel. Their results go directly from the stores to
	// the reports node, without passing through this program.
	r := mpreg.NewRequest()
	eu, us := ExportOrders.Add(r).At(at("eu")), ExportOrders.Add(r).At(at("us"))
	sum := TotalRevenue.Add(r, eu, us)
	response, err := client.Do(ctx, r)
	if err != nil {
		return err
	}
	report, err := mpreg.Get[[]Revenue](response, sum)
	for _, line := range report {
		fmt.Fprintf(out, "revenue of %s: %d.%02d\n", line.Article, line.Cents/100, line.Cents%100)
	}
	return err
}

// samples generates n orders.
func samples(n int) []Order {
	kinds := []Order{{Article: "pen", Cents: 250}, {Article: "ink", Cents: 799}, {Article: "paper", Cents: 520}}
	orders := make([]Order, n)
	for i := range orders {
		orders[i] = kinds[i%len(kinds)]
		orders[i].ID = i + 1
	}
	return orders
}
