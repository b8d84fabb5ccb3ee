package doctest_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/mpreg/mpreg"
)

func classifyError(err error) string {
	var e *mpreg.Error
	switch {
	case err == nil:
		return "ok"
	case errors.Is(err, mpreg.Unavailable): // no node provides the function with these locs, or can be reached
		return "no provider"
	case errors.Is(err, context.DeadlineExceeded): // same as mpreg.DeadlineExceeded
		return "timed out"
	case errors.As(err, &e) && e.Executed == mpreg.ExecutedNo:
		return "failed before the function started"
	default:
		return "failed, and the function may have run"
	}
}

func Example_errorHandling() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()
	registerDivide(server)
	check(server.Register("wait", func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }))
	check(server.Register("crash", func() { panic("bug") }))
	show := func(_ mpreg.Value, err error) { fmt.Println(classifyError(err)) }

	show(client.Call(ctx, "divide", 1, 2))
	show(client.With(mpreg.At("tpu")).Call(ctx, "divide", 1, 2))
	show(client.With(mpreg.Timeout(time.Millisecond)).Call(ctx, "wait"))
	show(client.Call(ctx, "divide", "x", 2))
	show(client.Call(ctx, "divide", 1, 0))
	_, err := client.Call(ctx, "crash")
	fmt.Println(errors.Is(err, mpreg.Internal))
	// Output:
	// ok
	// no provider
	// timed out
	// failed before the function started
	// failed, and the function may have run
	// true
}

func Example_errorCode() {
	server, client, stop := serve(mpreg.Config{Name: "a"})
	defer stop()

	const OutOfPaper mpreg.Code = 2001

	err := server.Register("print", func(pages int) error {
		return mpreg.Errorf(OutOfPaper, "out of paper after %d pages", pages/2)
	})

	check(err)
	_, err = client.Call(ctx, "print", 10)
	fmt.Println(errors.Is(err, OutOfPaper))
	fmt.Println(err)
	// Output:
	// true
	// mpreg: code 2001: out of paper after 5 pages (function "print", node "a", executed)
}
