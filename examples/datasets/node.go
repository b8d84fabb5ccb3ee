package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"time"

	"github.com/mpreg/mpreg"
)

// start starts a node on a free port of 127.0.0.1 and joins it to its peers.
// The stop function drains the node and waits for it to shut down.
func start(ctx context.Context, name string, peers ...string) (node *mpreg.Server, stop func() error, err error) {
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	node, err = mpreg.NewServer(mpreg.Config{Name: name, Peers: peers}, mpreg.WithLogger(log))
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	served := make(chan error, 1)
	go func() { served <- node.Serve(ctx) }()
	stop = func() error {
		cancel()
		return <-served
	}
	if err := node.Ready(ctx); err != nil {
		return nil, nil, errors.Join(err, stop())
	}
	return node, stop, nil
}

// provide registers predict on a node, with the model's dataset as the loc.
func provide(node *mpreg.Server, m *Model) error {
	return node.Register("predict", m.Predict, m.name)
}

// move moves a model between nodes without ever leaving it unavailable. It
// registers the model on the new node, waits until the old node sees that, and
// only then unregisters it there. Calls already running on the old node finish
// normally. A node with a stale view may still send a call to the old node,
// which forwards it to the new one.
func move(ctx context.Context, m *Model, from, to *mpreg.Server) error {
	if err := provide(to, m); err != nil {
		return err
	}
	if err := awaitProvider(ctx, from, to, m); err != nil {
		return err
	}
	if !from.Unregister("predict", m.name) {
		return fmt.Errorf("%s does not provide %s", from.Name(), m.name)
	}
	return nil
}

// awaitProvider waits until node knows that other provides the model.
func awaitProvider(ctx context.Context, node, other *mpreg.Server, m *Model) error {
	return await(ctx, func() bool {
		return slices.ContainsFunc(node.Members(), func(member mpreg.Member) bool {
			return member.ID == other.ID() && slices.Contains(datasets(member.Functions), m.name)
		})
	})
}

// datasets returns the locs under which predict is registered.
func datasets(functions []mpreg.FunctionInfo) []string {
	var names []string
	for _, f := range functions {
		if f.Name == "predict" {
			names = append(names, f.Locs...)
		}
	}
	return names
}

// await polls until a condition holds.
func await(ctx context.Context, holds func() bool) error {
	poll := time.NewTicker(5 * time.Millisecond)
	defer poll.Stop()
	for !holds() {
		select {
		case <-poll.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}
