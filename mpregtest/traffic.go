package mpregtest

import (
	"sync"
	"sync/atomic"
)

// Clients is the index that [Cluster.Bytes] accepts for all endpoints other than nodes: the
// cluster's clients and the connections of [Cluster.Dial].
const Clients = -1

// The hosts that Clients represents.
const (
	clientsHost = "client"
	outsideHost = "outside"
)

// traffic counts the bytes that crossed the network. Its zero value is ready to use, and it is
// safe for concurrent use.
type traffic struct {
	mu     sync.Mutex
	counts map[route]*atomic.Int64 // by host name, so that counts survive a restart
}

// count returns the counter of the bytes from one host to another.
func (t *traffic) count(from, to string) *atomic.Int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.counts == nil {
		t.counts = make(map[route]*atomic.Int64)
	}
	way := route{from, to}
	if t.counts[way] == nil {
		t.counts[way] = new(atomic.Int64)
	}
	return t.counts[way]
}

// Bytes returns the number of bytes that the node at index to has read from the node at index
// from since the cluster started. Either index may be [Clients]. The count covers all
// connections between the two, whichever dialed, and accumulates across restarts. It excludes
// bytes that were sent but not read, including those lost when a connection breaks.
//
// All traffic counts, including framing and up to a few hundred bytes per second of gossip.
// Compare the counts before and after an operation, with some tolerance:
//
//	before := c.Bytes(1, 2)
//	… // node 2 uses a 1 MiB result from node 1
//	if n := c.Bytes(1, 2) - before; n < 1<<20 || n > 1<<20+64<<10 {
//		t.Errorf("%d bytes crossed from node 1 to node 2", n)
//	}
//
// Calls within one node do not use the network. Bytes panics if an index is out of range.
func (c *Cluster) Bytes(from, to int) int64 {
	var sum int64
	for _, a := range c.hostNames(from) {
		for _, b := range c.hostNames(to) {
			sum += c.network.traffic.count(a, b).Load()
		}
	}
	return sum
}

func (c *Cluster) hostNames(index int) []string {
	if index == Clients {
		return []string{clientsHost, outsideHost}
	}
	return []string{c.nodes[index].host}
}
