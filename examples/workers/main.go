// Workers calls functions written in JavaScript and Python from Go.
//
// It starts a node that supervises two workers, worker.mjs and worker.py, each
// of which registers one function. These are called exactly like Go functions:
// individually, or together in one request that uses all three languages.
//
//	go run ./examples/workers
//
// Node and Python are optional. A worker that cannot run is skipped, and the
// output says why.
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

// startTimeout is how long a worker has to start.
const startTimeout = time.Minute

const text = "workers serve functions in whatever language they were written"

// A definition gives a function its Go type, whatever language provides it.
const (
	Words  mpreg.Def[func(context.Context, string) ([]string, error)]        = "words"
	Survey mpreg.Def[func(context.Context, []string) (survey, error)]        = "survey"
	List   mpreg.Def[func(context.Context, []string) (string, error)]        = "list"
	Report mpreg.Def[func(context.Context, string, float64) (string, error)] = "report"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "workers:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, stdout io.Writer) (err error) {
	node, stop, err := start(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stop()) }() // stopping the node stops the workers
	fmt.Fprintln(stdout, "Go provides words and report")
	available := map[string]bool{}
	for _, l := range languages {
		command, err := l.command(ctx)
		if ctx.Err() != nil { // cancellation may be why the probe failed
			return context.Cause(ctx)
		}
		if skip, ok := errors.AsType[skipped](err); ok {
			fmt.Fprintf(stdout, "Skipping %s: %s\n", l.name, skip)
			continue
		}
		if err == nil {
			err = node.Supervise(1, command)
		}
		if err != nil {
			return err
		}
		available[l.name] = true
		fmt.Fprintf(stdout, "%s provides %s\n", l.name, l.function)
	}
	// The first calls wait until the workers have started.
	return call(ctx, stdout, node.Client().With(mpreg.WaitForRoute(), mpreg.Timeout(startTimeout)), available)
}

// call calls the functions of the available workers.
func call(ctx context.Context, stdout io.Writer, client *mpreg.Client, available map[string]bool) error {
	if available["Node"] {
		list, err := mpreg.Call[string](ctx, client, "list", []string{"eins", "zwei", "drei"}, mpreg.Kwargs{"language": "de"})
		if err != nil {
			return err
		}
		fmt.Fprintf(stdout, "list:   %q\n", list)
	}
	if available["Python"] {
		found, err := mpreg.Call[survey](ctx, client, "survey", []string{"one", "two", "three"}, mpreg.Kwargs{"longest": 1})
		if err != nil {
			return err
		}
		fmt.Fprintf(stdout, "survey: %+v\n", found)

		// An exception in a worker's function becomes the call's error.
		_, err = client.Call(ctx, "survey", []string{})
		fmt.Fprintf(stdout, "error:  %v\n", err)
	}
	if !available["Node"] || !available["Python"] {
		fmt.Fprintln(stdout, "graph:  skipped (needs both workers)")
		return nil
	}

	// One request uses all three languages, without saying where any command runs.
	r := mpreg.NewRequest()
	found := Survey.Add(r, Words.Add(r, text))
	list := List.Add(r, found.Field("longest"))
	report := Report.Add(r, list, found.Field("mean"))
	response, err := client.Do(ctx, r)
	if err != nil {
		return err
	}
	line, err := mpreg.Get[string](response, report)
	fmt.Fprintf(stdout, "graph:  %s\n", line)
	return err
}
