package doctest_test

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/mpreg/mpreg"
)

// These examples back docs/guides/interceptors.md.

func Example_guideInterceptor() {
	var cfg mpreg.Config
	logCalls := func(next mpreg.Invoker) mpreg.Invoker {
		return func(ctx context.Context, inv *mpreg.Invocation) (mpreg.Value, error) {
			v, err := next(ctx, inv)
			fmt.Println(inv.Function, inv.Args, v, err) // add [1 2] 3 <nil>
			return v, err
		}
	}
	server, err := mpreg.NewServer(cfg, mpreg.WithInterceptors(logCalls))

	check(err)
	server.MustRegister("add", func(a, b int) int { return a + b })
	ctx, stop := context.WithCancel(ctx)
	served := make(chan error, 1)
	go func() { served <- server.Serve(ctx) }()
	check(server.Ready(ctx))
	_, err = server.Client().Call(ctx, "add", 1, 2)
	check(err)
	stop()
	check(<-served)
	// Output: add [1 2] 3 <nil>
}

func Example_guideHeaders() {
	server, client, stop := serve(mpreg.Config{})
	defer stop()

	server.MustRegister("tenant", func(ctx context.Context) string {
		return mpreg.InfoFromContext(ctx).Headers["tenant"]
	})

	tenant, err := mpreg.Call[string](ctx, client.With(mpreg.Header("tenant", "acme")), "tenant")

	fmt.Println(tenant, err)
	// Output: acme <nil>
}

func Example_guideObserver() {
	server, client, stop := serve(mpreg.Config{})
	server.MustRegister("fail", func() error { return mpreg.Errorf(2001, "out of paper") })

	var failures atomic.Int64
	server.Observe(func(context.Context, mpreg.Event) {
		failures.Add(1)
	}, mpreg.CommandFailed, mpreg.RequestRefused)

	_, err := client.Call(ctx, "fail")
	stop()
	fmt.Println(err != nil, failures.Load())
	// Output: true 1
}
