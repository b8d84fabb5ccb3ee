package chaos_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/codec"
	"github.com/mpreg/mpreg/mpregtest"
)

// caller is a caller of the cluster. It has one client at a time.
type caller struct {
	nodes []int // the nodes whose URLs it has
	at    int   // the node that it is part of, if it has no URLs
	cbor  bool
	http  *httpCaller // if not nil, it makes the calls, and there is no client

	open func() *mpreg.Client

	mu     sync.Mutex
	client *mpreg.Client
}

// newCaller returns a caller for a cluster of this many nodes. It can't dial
// the hidden ones, which are the last.
func newCaller(r *rand.Rand, nodes, hidden int) *caller {
	c := &caller{at: r.IntN(nodes), cbor: r.IntN(2) == 0}
	if r.IntN(4) > 0 {
		c.nodes = r.Perm(nodes - hidden)[:1+r.IntN(nodes-hidden)]
	}
	return c
}

// connect makes the first client.
func (c *caller) connect(cluster *mpregtest.Cluster, opts []mpreg.ClientOption) {
	if c.http != nil {
		c.http.transport.DialContext = cluster.Dial
		return
	}
	if len(c.nodes) == 0 {
		c.open = func() *mpreg.Client { return cluster.Node(c.at).Server().Client() }
		return
	}
	if c.cbor {
		opts = append(slices.Clip(opts), mpreg.WithCodec(codec.CBOR{}))
	}
	c.open = func() *mpreg.Client { return cluster.ClientOf(c.nodes, opts...) }
	c.client = c.open()
}

// do makes a call.
func (c *caller) do(ctx context.Context, call *call) {
	if c.http != nil {
		c.http.do(ctx, call)
		return
	}
	call.do(ctx, c.get())
}

// get returns the client for the next call.
func (c *caller) get() *mpreg.Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.client == nil {
		return c.open() // a client of the Server that the node has now
	}
	return c.client
}

// hangUp replaces the client, and returns the old one, which the caller must
// close, or nil if there is none.
func (c *caller) hangUp() *mpreg.Client {
	c.mu.Lock()
	defer c.mu.Unlock()
	former := c.client
	if former != nil {
		c.client = c.open()
	}
	return former
}
