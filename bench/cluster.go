package main

import (
	"context"
	"errors"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/mpreg/mpreg"
)

// clusterNodes names the nodes on which scenarios run. Clients connect to the first.
var clusterNodes = []string{"a", "b", "c"}

// shards is the number of registrations of the function "search".
const shards = 16

// shardLocs holds the loc of each shard, so that calls need not format it.
var shardLocs = func() (locs [shards]string) {
	for i := range locs {
		locs[i] = "shard=" + strconv.Itoa(i)
	}
	return locs
}()

// workload returns an operation that uses c.
type workload func(c *mpreg.Client, size int) operation

// deployment says which features are enabled on every node of a cluster.
type deployment struct{ tls, access, metrics, tracing bool }

var (
	plainCluster   = deployment{}
	accessCluster  = deployment{access: true}
	securedCluster = deployment{tls: true, access: true, metrics: true}
	tracedCluster  = deployment{tls: true, access: true, metrics: true, tracing: true}
)

// run returns a contender that runs w on a cluster of its own.
func (d deployment) run(w workload, opts ...mpreg.ClientOption) contender {
	return contender{servers: d.servers(), connect: func(ctx context.Context, address string) (client, error) {
		c, err := d.connect(ctx, address, opts...)
		if err != nil {
			return client{}, err
		}
		return scenarioClient(c, func(size int) operation { return w(c, size) }), nil
	}}
}

// servers returns the nodes. Each reports the address of the first, which is the seed of the
// others and the client's entry.
func (d deployment) servers() (servers []server) {
	for _, name := range clusterNodes {
		servers = append(servers, func(ctx context.Context, before []string) (string, io.Closer, error) {
			seed := before[:min(len(before), 1)]
			n, running, err := d.start(ctx, mpreg.Config{Name: name, Peers: seed}, registerWorkloads)
			if err != nil {
				return "", nil, err
			}
			if len(seed) == 0 {
				return n.URL(), running, nil
			}
			if err := n.awaitMembers(ctx, 1+len(before)); err != nil {
				return "", nil, closedBecause(err, running)
			}
			return seed[0], running, nil
		})
	}
	return servers
}

// start starts one node. running also removes the node's files.
func (d deployment) start(ctx context.Context, cfg mpreg.Config, register func(*mpreg.Server) error) (n *node, running closers, err error) {
	var opts []mpreg.ServerOption
	if d.access {
		var file io.Closer
		if opts, file, err = accessOptions(); err != nil {
			return nil, nil, err
		}
		running = append(running, file)
	}
	if d.tls {
		config, err := tlsConfig()
		if err != nil {
			return nil, nil, closedBecause(err, running)
		}
		opts = append(opts, mpreg.WithTLS(config))
	}
	if d.tracing {
		spans := newRecorder()
		running = append(running, spans)
		opts = append(opts, mpreg.WithTracer(oneInHundred(spans)))
	}
	setup := []func(*mpreg.Server) error{register}
	if d.metrics {
		setup = append(setup, withMetrics)
	}
	if n, err = startNode(ctx, cfg, opts, setup...); err != nil {
		return nil, nil, closedBecause(err, running)
	}
	return n, append(running, n), nil
}

// dial connects a client to one node.
func (d deployment) dial(ctx context.Context, address string, opts ...mpreg.ClientOption) (*mpreg.Client, error) {
	opts = slices.Clip(opts)
	if d.access {
		opts = append(opts, mpreg.WithToken(clientToken))
	}
	if d.tls {
		config, err := tlsConfig()
		if err != nil {
			return nil, err
		}
		opts = append(opts, mpreg.WithTLS(config))
	}
	return connectNode(ctx, address, opts...)
}

// connect returns a client once it can reach every node.
func (d deployment) connect(ctx context.Context, address string, opts ...mpreg.ClientOption) (*mpreg.Client, error) {
	c, err := d.dial(ctx, address, opts...)
	if err != nil {
		return nil, err
	}
	patient := c.With(mpreg.WaitForRoute(), mpreg.Timeout(30*time.Second))
	if err := chain(clusterNodes...).calls(patient, 1)(ctx); err != nil {
		return nil, closedBecause(err, c)
	}
	return c, nil
}

// registerWorkloads registers a node's functions. Every node has a stage of a chain. The entry node
// serves echoes and combines results, and the other two share the parallel work.
func registerWorkloads(s *mpreg.Server) error {
	errs := []error{s.Register(stage(s.Name()), func(b []byte) []byte { b[0]++; return b })}
	index := slices.Index(clusterNodes, s.Name())
	if index == 0 {
		return errors.Join(append(errs,
			s.Register("Floats", func(v []float32) []float32 { return v }),
			s.Register("Order", func(o Order) Order { return o }),
			s.Register("sum", func(v []int) (sum int) {
				for _, x := range v {
					sum += x
				}
				return sum
			}))...)
	}
	for i := index - 1; i < shards; i += 2 {
		errs = append(errs, s.Register("search", func(x int) int { return x + i }, shardLocs[i]))
	}
	return errors.Join(append(errs,
		s.Register("inc", func(x int) int { return x + 1 }),
		s.Register("cell", func(left, middle, right int) int { return min(left, middle, right) + 1 }))...)
}

// stage returns the name of the function that only the given node provides.
func stage(node string) string { return "stage." + node }
