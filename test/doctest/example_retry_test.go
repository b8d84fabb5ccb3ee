package doctest_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mpreg/mpreg"
)

// These examples back docs/guides/retries.md and docs/reference/guarantees.md.

func Example_guideRetries() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	price := func(item string) int { return len(item) }

	// Nodes may retry price on another node, even if it may have started.
	server.MustRegister("price", mpreg.Func(price, mpreg.Idempotent()))

	// This client may resend a request if it loses its node. Each call gets 5 s in total.
	reader := client.With(mpreg.Idempotent(), mpreg.Timeout(5*time.Second))
	cents, err := mpreg.Call[int](ctx, reader, "price", "apple")

	fmt.Println(cents, err)

	hedged := client.With(mpreg.Hedge(20 * time.Millisecond))

	fmt.Println(mpreg.Call[int](ctx, hedged, "price", "pear"))
	// Output:
	// 5 <nil>
	// 4 <nil>
}

func Example_guideWaitForRoute() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	late := time.AfterFunc(10*time.Millisecond, func() { server.MustRegister("price", func(string) int { return 5 }) })
	defer late.Stop()

	patient := client.With(mpreg.WaitForRoute(), mpreg.Timeout(30*time.Second))

	fmt.Println(mpreg.Call[int](ctx, patient, "price", "apple"))
	// Output: 5 <nil>
}

func Example_guideDeadline() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	server.MustRegister("price", func(ctx context.Context, _ string) (int, error) {
		if _, ok := ctx.Deadline(); !ok {
			return 0, errors.New("no deadline")
		}
		return 5, nil
	})

	server.MustRegister("total", func(ctx context.Context, item string, n int) (int, error) {
		cents, err := mpreg.Call[int](ctx, mpreg.FromContext(ctx), "price", item) // same deadline
		return n * cents, err
	})

	fmt.Println(mpreg.Call[int](ctx, client.With(mpreg.Timeout(time.Minute)), "total", "apple", 3))
	// Output: 15 <nil>
}
