package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/mpreg/mpreg"
)

// drainTimeout is how long a stopping node waits for running calls.
const drainTimeout = 5 * time.Second

// nodeMain runs a node process. It stops on SIGTERM or when standard input is
// closed, which happens if the parent process exits.
func nodeMain(o options) error {
	signal.Ignore(os.Interrupt) // Ctrl-C reaches the whole process group; let the parent stop the node
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	go func() { // the read cannot be canceled, so this goroutine runs until the process exits
		_, _ = io.Copy(io.Discard, os.Stdin)
		stop()
	}()
	if err := serveNode(ctx, os.Stdout, o); err != nil {
		return fmt.Errorf("%s: %w", o.node, err)
	}
	return nil
}

// serveNode serves o.packages and prints the node's URL once it is ready.
func serveNode(ctx context.Context, stdout io.Writer, o options) error {
	root, err := goroot(ctx)
	if err != nil {
		return err
	}
	indexes, err := indexAll(root, o.packages)
	if err != nil {
		return err
	}
	cfg := mpreg.Config{Name: o.node, Peers: o.peers, DrainTimeout: drainTimeout}
	node, err := newNode(cfg, indexes, mpreg.WithLogger(newLog()))
	if err != nil {
		return err
	}
	return serve(ctx, node, func(ctx context.Context) error {
		if _, err := fmt.Fprintln(stdout, node.URL()); err != nil {
			return fmt.Errorf("printing the node's URL: %w", err)
		}
		<-ctx.Done()
		return nil
	})
}

// newNode returns a node that provides a function for each step of an inquiry.
// Functions that need an index are registered once per index, with the package
// as their loc. The others have no loc.
func newNode(cfg mpreg.Config, indexes []*Index, opts ...mpreg.ServerOption) (*mpreg.Server, error) {
	node, err := mpreg.NewServer(cfg, opts...)
	if err != nil {
		return nil, err
	}
	errs := []error{
		weighDef.Register(node, func(ctx context.Context, stats []Ran[Stats]) (Ran[Corpus], error) {
			return ran(ctx, Weigh(results(stats))), nil
		}, nil),
		rankDef.Register(node, func(ctx context.Context, found []Ran[Found], limit int) (Ran[Ranking], error) {
			return ran(ctx, Rank(results(found), limit)), nil
		}, nil),
		summarizeDef.Register(node, func(ctx context.Context, hits []Hit, tally []Tally, c Corpus) (Ran[string], error) {
			return ran(ctx, Summarize(hits, tally, c)), nil
		}, nil),
	}
	for _, ix := range indexes {
		stats := func(ctx context.Context, question string) (Ran[Stats], error) {
			s, err := ix.Stats(question)
			return ran(ctx, s), err
		}
		search := func(ctx context.Context, c Corpus, limit int) (Ran[Found], error) {
			return ran(ctx, ix.Search(c, limit)), nil
		}
		errs = append(errs, statsDef.Register(node, stats, []string{ix.pkg}), searchDef.Register(node, search, []string{ix.pkg}))
	}
	return node, errors.Join(errs...)
}

// serve runs the node until use returns, then waits for it to shut down.
func serve(ctx context.Context, node *mpreg.Server, use func(context.Context) error) error {
	ctx, stop := context.WithCancel(ctx)
	served := make(chan error, 1)
	go func() {
		defer stop() // cancel use if the node stops first
		served <- node.Serve(ctx)
	}()
	err := node.Ready(ctx)
	if err == nil {
		err = use(ctx)
	}
	stop()
	return errors.Join(err, <-served)
}

// Place identifies the process that ran a call.
type Place struct {
	Node string `json:"node"` // node name
	PID  int    `json:"pid"`
}

// Ran is a function's result together with the process that produced it. The
// function records the process itself, so it shows where the call actually ran.
type Ran[T any] struct {
	Place
	Result T `json:"result"`
}

// results strips the places from a list of results.
func results[T any](list []Ran[T]) []T {
	out := make([]T, len(list))
	for i, r := range list {
		out[i] = r.Result
	}
	return out
}

// ran wraps a result with the current node's name and process ID.
func ran[T any](ctx context.Context, result T) Ran[T] {
	return Ran[T]{Place{Node: mpreg.InfoFromContext(ctx).Node, PID: os.Getpid()}, result}
}
