// Package mpregtest runs whole clusters in a test: several nodes in one
// process, on a network in memory. The test kills, stops, restarts and freezes
// them and cuts them off from each other while it calls them.
//
//	c := mpregtest.NewCluster(t, 3, mpregtest.Setup(func(i int, s *mpreg.Server) error {
//		return s.Register("where", func() string { return s.Name() })
//	}))
//	c.Node(1).Kill()
//	c.WaitConverged() // until the others have noticed
//	where, err := mpreg.Call[string](t.Context(), c.Client(), "where")
//
// Nothing touches the machine's network, and nothing needs a port. The nodes
// are called node-0, node-1 and so on. The cluster's clients reach them at
// ws://node-0 and so on, and so do connections that are made with
// [Cluster.Dial].
//
// # Fake time
//
// A cluster works in a bubble of testing/synctest, where timeouts, backoffs and
// keepalives take no time and happen in order:
//
//	synctest.Test(t, func(t *testing.T) {
//		c := mpregtest.NewCluster(t, 3)
//		…
//	})
//
// The cluster must be made inside the bubble, with the bubble's own t, and used
// only there: bubbles can't share it, and code outside that wakes a goroutine
// of the bubble ends the program. A function that waits for a real socket, a
// process or a mutex stops the bubble's clock meanwhile. A function that waits
// for a channel, a timer or its context does not.
//
// # What can go wrong
//
//   - a crash: [Node.Kill], and [Node.Restart]
//   - a rolling update: [Node.Stop], and Restart
//   - a host that stands still: [Node.Freeze], [Node.Thaw]
//   - a network that falls apart: [Cluster.Partition], [Cluster.Heal]
//   - a route that is lost in one direction: [Cluster.Cut], Heal
//   - a network that is slow: [Latency]
//
// [Cluster.Bytes] tells how many bytes crossed the network between two nodes,
// and so which nodes carried a large value, and how often.
//
// After each of these changes [Cluster.WaitConverged] waits until the nodes
// agree on which nodes are there, as far as they can reach each other. Nodes
// need some seconds of silence to take a node for gone. In a bubble these are
// seconds of fake time, which take no time.
//
// # What is not like production
//
// All nodes share one process. A function of a killed node runs on until it
// heeds its context, and the test sees what it does to memory that they share.
// A frozen node goes on computing: only its network stands still. A connection
// has no latency, unless [Latency] sets one. It holds 64 KiB; after that the
// writer waits for the reader.
package mpregtest

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/mpreg/mpreg"
)

// Cluster is a number of nodes and the network between them. It is made by
// [NewCluster]. Its methods may be called concurrently. Those that report to
// the test may be called only by the test's own goroutine: NewCluster,
// [Cluster.WaitConverged] and [Node.Restart].
type Cluster struct {
	t         testing.TB
	options   options
	network   *network
	clients   *host   // the host of the clients that Client returned
	outside   *host   // the host that Dial dials from; WaitConverged ignores it, as callers may never read there
	nodes     []*Node // never changes
	processes sync.WaitGroup
	output    *output

	mu   sync.Mutex
	gone map[string]string // the ids of servers that no longer run, and the names of their nodes
}

// NewCluster starts n nodes that have each other as peers, see [Seeds], and
// waits until each node knows all others and what they offer. When the test
// ends, it heals the network, thaws frozen nodes and drains all nodes; the test
// fails if a node does not come to rest. Nodes and clients log to the test's
// output unless they have a logger of their own.
//
// The test fails at once if a node can't be made, or if the nodes don't find
// each other within a minute; see [NoWait].
func NewCluster(t testing.TB, n int, opts ...Option) *Cluster {
	t.Helper()
	if n < 1 {
		t.Fatalf("mpregtest: invalid cluster size %d: want at least 1 node", n)
	}
	c := &Cluster{t: t, output: &output{to: t.Output()}, gone: make(map[string]string)}
	for _, opt := range opts {
		if opt != nil {
			opt(&c.options)
		}
	}
	c.network = newNetwork(c.options.latency)
	c.clients, c.outside = c.network.join(clientsHost), c.network.join(outsideHost)
	for i := range n {
		c.nodes = append(c.nodes, &Node{cluster: c, index: i, host: hostName(i)})
	}
	for _, node := range c.nodes {
		if err := node.create(); err != nil {
			t.Fatalf("mpregtest: %s: %v", node.host, err)
		}
	}
	// All nodes listen by now, so the first attempt to reach a peer succeeds.
	t.Cleanup(c.stop)
	for _, node := range c.nodes {
		node.serve()
	}
	for _, node := range c.nodes {
		if err := node.ready(); err != nil {
			t.Fatalf("mpregtest: %s: %v", node.host, err)
		}
	}
	if !c.options.noWait {
		c.WaitConverged()
	}
	return c
}

func hostName(i int) string { return fmt.Sprintf("node-%d", i) }

// peers returns the URLs of the peers of the node with this index. Its own URL
// is not among them.
func (c *Cluster) peers(index int) []string {
	seeds := c.nodes
	if n := c.options.seeds; n > 0 && n < len(seeds) {
		seeds = seeds[:n]
	}
	var urls []string
	for i, node := range seeds {
		if i != index {
			urls = append(urls, "ws://"+node.host)
		}
	}
	return urls
}

// Node returns the node with an index, counted from 0. It panics if there is
// none.
func (c *Cluster) Node(i int) *Node { return c.nodes[i] }

// Nodes returns all nodes, also those that don't run. The slice is the
// caller's.
func (c *Cluster) Nodes() []*Node { return append([]*Node(nil), c.nodes...) }

// Client returns a new client that has the URLs of all nodes, and connects to the
// first of them that answers. It is closed when the test ends.
func (c *Cluster) Client(opts ...mpreg.ClientOption) *mpreg.Client {
	return c.client(c.nodes, opts)
}

// ClientOf returns a new client that has the URLs of these nodes only, in this
// order: it connects to the first of them that answers, and to another one when
// that node is gone. It is closed when the test ends. ClientOf panics if an
// index is out of range.
//
//	client := c.ClientOf([]int{2, 0}) // connects to node 2, and falls back on node 0
func (c *Cluster) ClientOf(nodes []int, opts ...mpreg.ClientOption) *mpreg.Client {
	some := make([]*Node, len(nodes))
	for i, index := range nodes {
		some[i] = c.nodes[index]
	}
	return c.client(some, opts)
}

// Dial opens a connection to a node from outside of the cluster, as
// net.Dialer.DialContext does: for a client of your own, with
// [mpreg.WithDialer], or for another library's websocket. addr is the name of a
// node and any port: node-0:80. The connection breaks when its node is killed.
// The caller has to close it.
func (c *Cluster) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return c.outside.dial(ctx, network, addr)
}

func (c *Cluster) client(nodes []*Node, opts []mpreg.ClientOption) *mpreg.Client {
	urls := make([]string, len(nodes))
	for i, node := range nodes {
		urls[i] = node.URL()
	}
	ours := []mpreg.ClientOption{mpreg.WithLogger(c.output.logger()), mpreg.WithDialer(c.clients.dial)}
	client := mpreg.NewClient(strings.Join(urls, ","), append(ours, opts...)...)
	c.t.Cleanup(func() {
		c.mend()
		_ = client.Close()
	})
	return client
}

// mend lets everything pass everywhere. Without it, closing nodes at the end of
// a test would wait for answers that don't come.
func (c *Cluster) mend() {
	c.Heal()
	for _, node := range c.nodes {
		node.Thaw()
	}
}

// stop ends the nodes, all at once: a node that waits until its deadline does
// not make the others wait.
func (c *Cluster) stop() {
	c.mend()
	var stopping sync.WaitGroup
	for _, node := range c.nodes {
		stopping.Go(func() {
			if err := node.Stop(); err != nil {
				c.t.Errorf("mpregtest: %s did not shut down cleanly at the end of the test: %v", node.host, err)
			}
		})
	}
	stopping.Wait()
	c.processes.Wait() // also the killed ones
	c.output.close()
}

// Partition divides the network: nothing passes any more between nodes that
// have no group in common. Groups are indices of nodes. The nodes that are in
// no group form one more, so Partition([]int{0}) is enough to isolate node 0. A
// node may be in several groups, and is a bridge between them.
//
//	c.Partition([]int{0, 1}, []int{2, 3, 4})
//	c.WaitConverged() // each side takes the other for gone
//	c.Heal()
//	c.WaitConverged() // and finds it again
//
// As when a cable is pulled, there is silence, not an error. Connections stay
// open; a writer notices nothing until 64 KiB wait, and a dial gets no answer
// until its context ends. Bytes that were not read yet are held too. They
// arrive after [Cluster.Heal] on connections that are still open, as TCP sends
// lost bytes again.
//
// Clients, and connections of [Cluster.Dial], reach the nodes of all groups.
// Nodes that are restarted stay in their groups. Another Partition replaces
// this one, and also what [Cluster.Cut] cut. Partition panics if an index is
// out of range.
func (c *Cluster) Partition(groups ...[]int) {
	var rest []int
	cuts := make(map[route]struct{})
	for a := range c.nodes {
		if !slices.ContainsFunc(groups, func(group []int) bool { return slices.Contains(group, a) }) {
			rest = append(rest, a)
		}
		for b := range c.nodes {
			if a != b {
				cuts[c.route(a, b)] = struct{}{}
			}
		}
	}
	for _, group := range append(slices.Clone(groups), rest) {
		for _, a := range group {
			for _, b := range group {
				delete(cuts, c.route(a, b))
			}
		}
	}
	c.network.cut(cuts)
}

// Cut stops everything that the node with index from sends to the node with
// index to, in addition to what is cut already. The other direction stays open.
// Bytes and dials are treated as by [Cluster.Partition]. No new connection
// between the two is made, as that takes both directions. On an open connection
// the other direction goes on; TCP would stall after some time, for want of an
// acknowledgement. [Cluster.Heal] ends the cut. Cut panics if an index is out
// of range.
func (c *Cluster) Cut(from, to int) {
	cut := c.route(from, to)
	c.network.change(func() {
		if c.network.cuts == nil {
			c.network.cuts = make(map[route]struct{})
		}
		c.network.cuts[cut] = struct{}{}
	})
}

// Heal ends what [Cluster.Partition] and [Cluster.Cut] did: bytes that were
// held arrive, and dials that wait get their answer. Frozen nodes stay frozen.
// Nodes that gave each other up need a moment to find each other again, see
// [Cluster.WaitConverged].
func (c *Cluster) Heal() { c.network.cut(nil) }

func (c *Cluster) route(from, to int) route { return route{c.nodes[from].host, c.nodes[to].host} }
