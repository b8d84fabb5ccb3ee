package doctest_test

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/mpreg/mpreg"
)

// This example backs docs/guides/embedding.md.

func Example_guideShutdown() {
	server, err := mpreg.NewServer(mpreg.Config{}, quiet)
	check(err)
	run := func(ctx context.Context) error {
		ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		defer stop()
		return server.Serve(ctx) // after a signal, returns once the running requests have finished
	}

	parent, shutDown := context.WithCancel(ctx) // takes the place of the signal
	defer shutDown()
	server.MustRegister("work", func(ctx context.Context) (string, error) {
		shutDown()
		return "finished", ctx.Err()
	})
	served := make(chan error, 1)
	go func() { served <- run(parent) }()
	check(server.Ready(ctx))
	client := mpreg.NewClient(server.URL(), quiet)

	fmt.Println(mpreg.Call[string](ctx, client, "work"))
	check(client.Close())
	fmt.Println(<-served)
	// Output:
	// finished <nil>
	// <nil>
}
