// Datasets moves a model from one node to another while clients call it.
//
// Two nodes, east and west, each register a function named predict, backed by a
// linear model fitted to that node's dataset. The dataset's name is the loc
// (label) that distinguishes the two registrations. Callers name the dataset,
// never the node.
//
// The program then moves west's dataset to east while both nodes keep receiving
// calls. Every call reaches the right model; only the node name in the results
// shows that the model has moved.
//
//	go run ./examples/datasets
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

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Stdout)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "datasets:", err)
		os.Exit(1)
	}
}

// runTimeout is far longer than the program needs. If it expires, something is
// broken.
const runTimeout = time.Minute

func run(ctx context.Context, stdout io.Writer) (err error) {
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	forbes, hubble := newModel("forbes-1857", forbes1857), newModel("hubble-1929", hubble1929)
	east, stopEast, err := start(ctx, "east")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stopEast()) }()
	west, stopWest, err := start(ctx, "west", east.URL())
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, stopWest()) }()

	if err := provide(east, forbes); err != nil {
		return err
	}
	if err := provide(west, hubble); err != nil {
		return err
	}
	err = errors.Join(awaitProvider(ctx, east, west, hubble), awaitProvider(ctx, west, east, forbes))
	if err != nil {
		return err
	}
	if err := show(ctx, stdout, []*mpreg.Server{east, west}, []*Model{forbes, hubble}); err != nil {
		return err
	}

	fmt.Fprintf(stdout, "\nMoving %s from west to east while clients keep calling both nodes.\n\n", hubble.name)
	calls, err := moveCalled(ctx, hubble, west, east, forbes, hubble)
	if err != nil {
		return err
	}
	if err := show(ctx, stdout, []*mpreg.Server{east, west}, []*Model{forbes, hubble}); err != nil {
		return err
	}
	fmt.Fprintf(stdout, "\nEvery call succeeded and returned the right prediction. Calls served:\n%s", calls)
	return nil
}

// moveCalled moves a model while both nodes receive calls for all models, and
// returns the response counts. It waits for calls to the model to succeed both
// before and after the move.
func moveCalled(ctx context.Context, m *Model, from, to *mpreg.Server, models ...*Model) (*traffic, error) {
	calls, ctx := begin(ctx, []*mpreg.Server{from, to}, models)
	err := calls.await(ctx, m, from)
	if err == nil {
		err = move(ctx, m, from, to)
	}
	if err == nil {
		err = calls.await(ctx, m, to)
	}
	if failed := calls.end(); failed != nil {
		return nil, failed
	}
	return calls, err
}

// show prints each node's datasets and one prediction from each model.
func show(ctx context.Context, stdout io.Writer, nodes []*mpreg.Server, models []*Model) error {
	for _, node := range nodes {
		fmt.Fprintf(stdout, "datasets on %s: %q\n", node.Name(), datasets(node.Functions()))
	}
	for _, m := range models {
		x := m.rows[0].x
		p, err := predict(ctx, nodes[0].Client(), m, x)
		if err != nil {
			return err
		}
		fmt.Fprintf(stdout, "predict(%g) with loc %s = %.2f (ran on %s)\n", x, m.name, p.Value, p.Node)
	}
	return nil
}
