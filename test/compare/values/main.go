// Command values sends values along every route, and prints what arrives. It is built against each version of mpreg.
//
//	values node [PEER]            runs a node, which only relays if it has a peer
//	values go NODE RELAY          sends to the Go functions of NODE: directly, through RELAY, and within NODE
//	values worker NODE LANGUAGE   sends to a worker of NODE
//	values arguments NODE         sends only plain arguments
package main

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"runtime/debug"
	"time"

	"github.com/mpreg/mpreg"
)

// timeout is so long that only a call that hangs reaches it, even on a busy machine.
const timeout = 5 * time.Minute

func main() {
	debug.SetGCPercent(400) // the default would collect the small heap all the time
	if err := run(context.Background(), os.Stdout, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, out io.Writer, args []string) error {
	switch {
	case len(args) > 0 && args[0] == "node":
		return serve(ctx, out, args[1:])
	case len(args) == 3 && args[0] == "go":
		return sendToGo(ctx, out, args[1], args[2])
	case len(args) == 3 && args[0] == "worker":
		return sendAll(ctx, out, args[1], args[2],
			trial{path: "direct", codec: "cbor", worker: args[2]},
			trial{path: "direct", codec: "json", worker: args[2]})
	case len(args) == 2 && args[0] == "arguments":
		return sendAll(ctx, out, args[1], goLoc,
			trial{path: "direct", codec: "cbor", generated: true, plain: true},
			trial{path: "direct", codec: "json", generated: true, plain: true})
	}
	return fmt.Errorf("invalid arguments %q: see the comment of the package", args)
}

func sendToGo(ctx context.Context, out io.Writer, nodeURL, relayURL string) error {
	err := sendAll(ctx, out, nodeURL, goLoc,
		trial{path: "direct", codec: "cbor", generated: true},
		trial{path: "direct", codec: "json", generated: true},
		trial{path: "direct", codec: "binary"})
	if err != nil {
		return err
	}
	err = sendAll(ctx, out, relayURL, goLoc, trial{path: "relayed", codec: "cbor"})
	if err != nil {
		return err
	}
	client := connect(nodeURL)
	defer client.Close()
	inProcess, err := mpreg.Call[string](ctx, client, "in_process", "cbor")
	if err != nil {
		return err
	}
	overHTTP, err := fetchAll(ctx, nodeURL)
	if err != nil {
		return err
	}
	schemas, err := fetchSchemas(ctx, nodeURL)
	if err != nil {
		return err
	}
	_, err = io.WriteString(out, inProcess+overHTTP+schemas)
	return err
}

// sendAll waits until the node at url can route to the functions that have loc, and then runs the trials.
func sendAll(ctx context.Context, out io.Writer, url, loc string, trials ...trial) error {
	client := connect(url)
	defer client.Close()
	patient := client.With(mpreg.At(loc), mpreg.WaitForRoute())
	for _, function := range []string{"see", "see_keyword", "see_member"} {
		if _, err := patient.Call(ctx, function, "duration", map[string]int{"X": 0}); err != nil {
			return err
		}
	}
	for _, t := range trials {
		if _, err := io.WriteString(out, send(ctx, client, t)); err != nil {
			return err
		}
	}
	return nil
}

// connect returns a client that stays with one node, so that a relay is not bypassed.
func connect(url string) *mpreg.Client {
	return mpreg.NewClient(url, mpreg.WithoutDiscovery(), mpreg.Timeout(timeout), mpreg.WithLogger(slog.New(slog.DiscardHandler)))
}
