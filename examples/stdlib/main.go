// Stdlib searches the Go standard library's source with one request to a
// cluster of three processes.
//
// The program starts three copies of itself. Each copy is a node that indexes
// some of eight packages and registers the functions stats and search once for
// each of them. The import path is the loc (label) that distinguishes the eight
// registrations of each function. The original process acts as a client of the
// first node.
//
// The request collects word counts from every package, computes a weight for
// each query word, searches every package, ranks the hits and formats them. Two
// of these five commands fan out to all eight packages, for a total of nineteen
// calls. The request names no node and no package: each call runs on the node
// that has its package as soon as its inputs are ready, and its result records
// which process ran it.
//
//	go run ./examples/stdlib                        # deadline timeout
//	go run ./examples/stdlib -n 5 verify certificate
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"
)

const usage = `usage: stdlib [-n hits] [-nodes processes] [word...]

Starts a local mpreg cluster and uses it to search eight packages of the Go
standard library for the given words (default "deadline timeout").

  -n hits           number of results to show (default 10)
  -nodes processes  number of nodes to start, from 1 to 8 (default 3)
`

func main() {
	o, err := parse(os.Args[1:])
	switch {
	case errors.Is(err, flag.ErrHelp):
		fmt.Print(usage)
		return
	case err == nil && o.node != "":
		err = nodeMain(o)
	case err == nil:
		err = clientMain(o)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "stdlib:", err)
		os.Exit(1)
	}
}

func clientMain(o options) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second interrupt exits without waiting for the nodes
	return ask(ctx, os.Stdout, o)
}

// options holds the parsed command line.
type options struct {
	limit    int    // number of results
	nodes    int    // number of node processes
	question string // the words to search for

	// The remaining fields are set only in the node processes that ask starts.
	node     string   // the node's name
	peers    []string // the URLs of the nodes started earlier
	packages []string // the packages that it serves
}

func parse(args []string) (options, error) {
	var o options
	flags := flag.NewFlagSet("stdlib", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.IntVar(&o.limit, "n", 10, "")
	flags.IntVar(&o.nodes, "nodes", 3, "")
	flags.StringVar(&o.node, "node", "", "")
	peers := flags.String("peers", "", "")
	if err := flags.Parse(args); err != nil {
		return options{}, fmt.Errorf("%w\n%s", err, usage)
	}
	switch {
	case o.limit < 1:
		return options{}, fmt.Errorf("invalid -n %d: must be at least 1\n%s", o.limit, usage)
	case o.nodes < 1 || o.nodes > len(packages):
		return options{}, fmt.Errorf("invalid -nodes %d: must be between 1 and %d\n%s", o.nodes, len(packages), usage)
	}
	if o.node != "" {
		o.packages = flags.Args()
		if *peers != "" {
			o.peers = strings.Split(*peers, ",")
		}
	} else if o.question = strings.Join(flags.Args(), " "); o.question == "" {
		o.question = "deadline timeout"
	}
	return o, nil
}

// newLog returns a logger that prints only warnings and errors.
func newLog() *slog.Logger {
	return slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
}
