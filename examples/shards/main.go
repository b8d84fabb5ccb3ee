// Shards is a counter service. Each counter has an owner among the processes,
// which serves reads from memory and writes through to a shared database.
// docs/guides/sharding.md explains it.
//
//	go run -C examples/shards .
//
// Then, in another terminal:
//
//	mpreg call add visits 1
//	mpreg call get visits
//
// The database is the SQLite file counters.db. To use another file or
// PostgreSQL, set SHARDS_DATABASE to a path, a postgres:// URL or a connection
// string such as "host=db user=app".
package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/signal"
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
	db, err := openDatabase(ctx, cmp.Or(os.Getenv("SHARDS_DATABASE"), "counters.db"))
	if err != nil {
		return err
	}
	defer func() { _ = db.Close() }()
	if err := registerCounters(node, db); err != nil {
		return err
	}
	return node.Serve(ctx)
}
