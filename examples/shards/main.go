// Shards is a counter service whose state is spread over its processes, and
// moves as they start and stop. docs/guides/sharding.md explains it.
//
//	export MPREG_PEERS=ws://127.0.0.1:6747,ws://127.0.0.1:6748
//	MPREG_NAME=a MPREG_PORT=6747 go run ./examples/shards &
//	MPREG_NAME=b MPREG_PORT=6748 go run ./examples/shards &
//	mpreg call add visits 1
//	mpreg drain a
package main

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"syscall"

	"github.com/mpreg/mpreg"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "shards:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	cfg, err := mpreg.ConfigFromEnv()
	if err != nil {
		return err
	}
	anyone := func(context.Context, *mpreg.Invocation) error { return nil } // the node listens on loopback by default
	node, err := mpreg.NewServer(cfg, mpreg.WithDrainAuthorizer(anyone))
	if err != nil {
		return err
	}
	c, err := newCounters(node, slog.Default())
	if err != nil {
		return err
	}
	var following sync.WaitGroup
	defer following.Wait()
	following.Go(func() { c.followMembers(ctx) })
	return node.Serve(ctx)
}
