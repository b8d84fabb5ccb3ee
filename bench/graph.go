package main

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/mpreg/mpreg"
)

var graphSection = compare("graph",
	"One request against the same work as separate calls, on three nodes. Values are small and in CBOR "+
		"unless the row says otherwise. Each pair is request / separate calls, for the whole graph:",
	[]match{
		graphOn(plainCluster, "chain of 3", chain(clusterNodes...), smallValue, manyCallers, cbor),
		graphOn(securedCluster, "chain of 3, secured", chain(clusterNodes...), smallValue, manyCallers, cbor),
		graphOn(plainCluster, "chain of 3, client 1 ms away", chain(clusterNodes...), smallValue, 1, cbor, mpreg.WithDialer(dialDelayed)),
		graphOn(plainCluster, "chain of 3, 1 MiB", chain(clusterNodes...), 1<<20, 1, cbor),
		graphOn(plainCluster, "chain of 3, 1 MiB in JSON", chain(clusterNodes...), 1<<20, 1),
		graphOn(plainCluster, "chain of 10 on one node", tenOnOneNode, smallValue, manyCallers, cbor),
		graphOn(tracedCluster, "the same, secured and 1% traced", tenOnOneNode, smallValue, manyCallers, cbor),
		graphOn(plainCluster, "fan-out of 100", fanOut, 100, 4, cbor),
		graphOn(plainCluster, "fan-out of 5,000", fanOut, 5000, 1, cbor),
		graphOn(plainCluster, "stencil, 8 cells × 16 steps", stencil, 16, 8, cbor),
		graphOn(plainCluster, "16 shards", eachShard, 0, 16, cbor),
	})

// tenOnOneNode runs on a node to which the client is not connected.
var tenOnOneNode = chain(slices.Repeat([]string{"b"}, 10)...)

// graphOn compares the two forms of a shape.
func graphOn(d deployment, name string, s shape, size, callers int, opts ...mpreg.ClientOption) match {
	return scenario(name, size, callers, d.run(s.request, opts...), d.run(s.calls, opts...))
}

// delayedConn adds a millisecond to each round trip of a lone caller.
type delayedConn struct{ net.Conn }

func (c delayedConn) Write(p []byte) (int, error) {
	time.Sleep(time.Millisecond) //nolint:forbidigo // the delay is what is measured
	return c.Conn.Write(p)
}

func dialDelayed(ctx context.Context, _, address string) (net.Conn, error) {
	c, err := dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return delayedConn{c}, nil
}
