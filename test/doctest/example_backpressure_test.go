package doctest_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/time/rate"

	"github.com/mpreg/mpreg"
)

// These examples back docs/guides/backpressure.md.

func Example_guideConcurrencyLimit() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	release := make(chan struct{})
	render := func(int) { <-release }

	// Run 4 calls at a time, queue 16 more, and reject the rest.
	server.MustRegister("render", mpreg.Func(render, mpreg.MaxConcurrent(4), mpreg.MaxQueued(16)))

	const admitted = 4 + 16
	errs := make(chan error)
	for page := range admitted + 1 {
		go func() {
			_, err := client.Call(ctx, "render", page)
			errs <- err
		}()
	}
	err := <-errs

	if e, ok := errors.AsType[*mpreg.Error](err); ok && e.Code == mpreg.ResourceExhausted {
		fmt.Println("overloaded:", e.Details["limit"]) // overloaded: max_concurrent
	}

	close(release)
	for range admitted {
		check(<-errs)
	}
	// Output: overloaded: max_concurrent
}

func Example_guideRateLimit() {
	limiter := rate.NewLimiter(rate.Every(time.Minute), 2) // golang.org/x/time/rate
	limitExports := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			if inv.Function == "export" && !limiter.Allow() {
				return mpreg.Value{}, mpreg.Errorf(mpreg.ResourceExhausted, "export rate limit reached")
			}
			return next(ctx, inv)
		}
	}

	server, client, stop := serve(mpreg.Config{}, mpreg.WithInterceptors(limitExports))
	defer stop()
	server.MustRegister("export", func() {})
	for range 2 {
		_, err := client.Call(ctx, "export")
		check(err)
	}
	_, err := client.Call(ctx, "export")
	if e, ok := errors.AsType[*mpreg.Error](err); ok {
		fmt.Println(e.Message, e.Code == mpreg.ResourceExhausted, e.Executed == mpreg.ExecutedNo)
	}
	// Output: export rate limit reached true true
}
