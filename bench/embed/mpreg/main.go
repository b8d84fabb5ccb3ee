// Mpreg is the server of the README.
package main

import (
	"context"
	"log" //nolint:depguard // as in the README
	"os"
	"os/signal"
	"syscall"

	"github.com/mpreg/mpreg"
)

func main() {
	if err := mpreg.Register("add", func(a, b int) int { return a + b }); err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := mpreg.Serve(ctx); err != nil {
		log.Fatal(err) //nolint:gocritic // as in the README
	}
}
