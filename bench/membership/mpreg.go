package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/mpreg/mpreg"
)

var mpregContender = contender{name: "mpreg", helpers: watchHelpers, open: openMpreg}

// mpregCluster is mpreg with its default configuration.
type mpregCluster struct {
	network *network
	views   *viewTable
	nodes   []mpregNode
	ending  sync.WaitGroup
}

type mpregNode struct {
	server *mpreg.Server
	stop   context.CancelFunc // nil before it is started
	ended  chan struct{}      // closed when Serve has returned
	err    error              // what Serve returned; read after ended is closed
}

func openMpreg(n *network, b *viewTable) cluster {
	return &mpregCluster{network: n, views: b, nodes: make([]mpregNode, b.size)}
}

// start implements cluster.
func (c *mpregCluster) start(ctx context.Context, node int) (uint64, error) {
	h := c.network.hosts[node]
	l, err := h.listen(ctx)
	if err != nil {
		return 0, err
	}
	cfg := mpreg.Config{Name: nodeName(node), DrainTimeout: 10 * time.Second}
	for _, seed := range c.nodes[:min(seeds, node)] {
		cfg.Peers = append(cfg.Peers, seed.server.URL())
	}
	s, err := mpreg.NewServer(cfg, mpreg.WithListener(l), mpreg.WithDialer(h.dial), mpreg.WithLogger(slog.New(slog.DiscardHandler)))
	if err != nil {
		return 0, errors.Join(err, l.Close())
	}
	for _, o := range catalogOf(node) {
		if err := s.Register(o.function, work, o.loc); err != nil {
			return 0, errors.Join(err, l.Close())
		}
	}
	n := &c.nodes[node]
	serving, stop := context.WithCancel(context.WithoutCancel(ctx))
	*n = mpregNode{server: s, stop: stop, ended: make(chan struct{})}
	c.ending.Go(func() {
		defer close(n.ended)
		n.err = s.Serve(serving)
	})
	c.ending.Go(func() { watch(serving, s, node, c.views) })
	if err := s.Ready(ctx); err != nil {
		return 0, err
	}
	return version(s), nil
}

// work is the function behind all offers. It is never called.
func work(n int) int { return n }

// offer implements cluster.
func (c *mpregCluster) offer(node int, o offer) (uint64, error) {
	s := c.nodes[node].server
	if err := s.Register(o.function, work, o.loc); err != nil {
		return 0, err
	}
	return version(s), nil
}

// leave implements cluster.
func (c *mpregCluster) leave(ctx context.Context, node int) error {
	n := &c.nodes[node]
	n.stop()
	select {
	case <-n.ended:
		return n.err
	case <-ctx.Done():
		return fmt.Errorf("node %d does not end: %w", node, ctx.Err())
	}
}

// kill implements cluster.
func (c *mpregCluster) kill(node int) {
	if stop := c.nodes[node].stop; stop != nil {
		stop()
	}
}

// close implements cluster.
func (c *mpregCluster) close() error {
	for i := range c.nodes {
		c.kill(i)
	}
	c.ending.Wait()
	return nil
}

// watchHelpers is how many goroutines watch needs for each node.
const watchHelpers = 1

// watch records on the view table what a node learns of the others, until ctx ends.
// A suspected node is still a member, as it is with memberlist.
func watch(ctx context.Context, s *mpreg.Server, viewer int, b *viewTable) {
	for e := range s.Watch(ctx) {
		node, err := nodeNumber(e.Member.Name)
		if err != nil {
			continue
		}
		switch e.Member.State {
		case mpreg.MemberAlive, mpreg.MemberSuspect:
			b.knows(viewer, node, uint64(len(e.Member.Functions)))
			b.alive(viewer, node)
		default:
			b.gone(viewer, node)
		}
	}
}

// version returns the version of a node's own catalog, which is the number of
// its functions. If other nodes know this many functions, they really have the
// catalog; a version number that they were told would not show that.
func version(s *mpreg.Server) uint64 { return uint64(len(s.Functions())) }
