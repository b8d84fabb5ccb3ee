// Command program is what a user of the previous release has written: a node, and clients that know what each call must
// give. Both versions compile it, and it gives the same. A change to what it has needs a step in docs/UPGRADING.md.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// patience bounds each call that should end by itself.
const patience = time.Minute

func main() {
	if len(os.Args) < 2 {
		fail(fmt.Errorf("usage: program ROLE ARGUMENT..."))
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	args := os.Args[2:]
	var err error
	switch role := os.Args[1]; role {
	case "node": // [TOKEN]
		err = serve(ctx, args)
	case "calls": // URL LOC OTHER-LOC
		err = checkCalls(ctx, args[0], args[1], args[2])
	case "load": // URLS LOC NODE
		err = load(ctx, args[0], args[1], args[2])
	case "hold": // URL LOC
		err = hold(ctx, args[0], args[1])
	case "whoami": // URL LOC TOKEN
		err = whoami(ctx, args[0], args[1], args[2])
	case "search": // URL
		err = search(ctx, args[0])
	case "service": // NUMBER ACCESS-FILE
		err = serveService(ctx, args[0], args[1])
	case "traffic": // URLS-OF-EACH-SERVICE...
		err = traffic(ctx, args)
	case "slices-node": // KIND
		err = serveSlices(ctx, args[0])
	case "slices": // URL
		err = printSlices(ctx, args[0])
	case "config":
		err = printConfig()
	case "encodings":
		err = printEncodings()
	default:
		err = fmt.Errorf("no role is called %q", role)
	}
	if err != nil {
		fail(err)
	}
}

func fail(err error) {
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

// untilEOF returns a context that ends with the standard input: no process outlives
// the test that started it.
func untilEOF(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		_, _ = io.Copy(io.Discard, os.Stdin)
	}()
	return ctx, cancel
}
