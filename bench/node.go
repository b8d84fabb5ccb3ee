package main

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"time"

	"github.com/mpreg/mpreg"
)

// logger logs only events that spoil a measurement, such as lost links and
// refused peers.
var logger = slog.New(slog.NewTextHandler(logOutput{}, &slog.HandlerOptions{Level: slog.LevelWarn}))

// logOutput writes records to standard error, except for a warning that does not apply to an emulated link.
type logOutput struct{}

func (logOutput) Write(record []byte) (int, error) {
	if bytes.Contains(record, []byte("node is exposed to the network")) {
		return len(record), nil
	}
	return os.Stderr.Write(record)
}

// node is an mpreg node that serves on a free port.
type node struct {
	*mpreg.Server
	stop  context.CancelFunc
	ended chan error
}

// startNode runs a node with the functions that setup registers, and returns when
// it is reachable.
func startNode(ctx context.Context, cfg mpreg.Config, opts []mpreg.ServerOption, setup ...func(*mpreg.Server) error) (*node, error) {
	cfg.Insecure = hostIP() != localhost.ip // only the benchmark's own namespaces reach an emulated link
	s, err := mpreg.NewServer(cfg, append(opts, mpreg.WithLogger(logger))...)
	if err != nil {
		return nil, err
	}
	for _, f := range setup {
		if err := f(s); err != nil {
			return nil, err
		}
	}
	n := &node{Server: s, ended: make(chan error, 1)}
	serving, stop := context.WithCancel(ctx)
	n.stop = stop
	go func() { n.ended <- s.Serve(serving) }()
	if err := s.Ready(ctx); err != nil {
		return nil, closedBecause(err, n)
	}
	return n, nil
}

// Close stops the node and waits until it has ended.
func (n *node) Close() error {
	n.stop()
	return <-n.ended
}

// joinCluster starts a node with default settings, and returns when its readiness probe passes. It
// then knows the functions of the other nodes, and they know its own.
func joinCluster(ctx context.Context, peers []string, setup ...func(*mpreg.Server) error) (*node, error) {
	n, err := startNode(ctx, mpreg.Config{Peers: peers}, nil, setup...)
	if err != nil {
		return nil, err
	}
	if err := await(ctx, n.probeReadiness); err != nil {
		return nil, closedBecause(err, n)
	}
	return n, nil
}

func (n *node) probeReadiness() error {
	response := httptest.NewRecorder()
	n.ServeReady(response, &http.Request{Method: http.MethodGet})
	if response.Code != http.StatusOK {
		return fmt.Errorf("node %s is not ready: %s", n.Name(), bytes.TrimSpace(response.Body.Bytes()))
	}
	return nil
}

// awaitMembers waits until the node knows of so many nodes, itself included.
func (n *node) awaitMembers(ctx context.Context, nodes int) error {
	return await(ctx, func() error {
		if known := len(n.Members()); known < nodes {
			return fmt.Errorf("node %s knows %d of %d nodes", n.Name(), known, nodes)
		}
		return nil
	})
}

// await repeats check until it succeeds, for at most 30 s.
func await(ctx context.Context, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for {
		err := check()
		if err == nil {
			return nil
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", err, ctx.Err())
		}
	}
}

// connectNode returns a client that is connected to the node at a URL.
func connectNode(ctx context.Context, url string, opts ...mpreg.ClientOption) (*mpreg.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second) // a rejected client keeps trying
	defer cancel()
	c := mpreg.NewClient(url, append(opts, mpreg.WithLogger(logger))...)
	if err := c.Ready(ctx); err != nil {
		return nil, closedBecause(err, c)
	}
	return c, nil
}
