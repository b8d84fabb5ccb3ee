package conformance_test

import (
	"context"
	"net"
	"slices"
	"sync"
	"testing"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// A node is a Server on loopback TCP that a scenario can drain or crash.
type node struct {
	*mpreg.Server
	network *network
	stop    context.CancelFunc
	wait    func() error // returns the error of Serve
}

func newNode(t *testing.T, cfg mpreg.Config, opts []mpreg.ServerOption) *node {
	listener, _ := testkit.Listen(t)
	n := &node{network: &network{Listener: listener}}
	n.Server = nodetest.NewServer(t, cfg, append(opts, mpreg.WithListener(n.network), mpreg.WithDialer(n.network.dial))...)
	return n
}

func (n *node) register(t *testing.T, probes *probes) {
	for name, f := range functions(n, probes) {
		opts := []mpreg.FuncOption{mpreg.MaxConcurrent(f.maxConcurrent)}
		if f.idempotent {
			opts = append(opts, mpreg.Idempotent())
		}
		if f.params != nil {
			opts = append(opts, mpreg.Params(f.params...))
		}
		testkit.Must(t, n.Register(name, mpreg.Func(f.fn, opts...), f.locs...))
	}
}

func (n *node) serve(t *testing.T) {
	ctx, stop := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- n.Serve(ctx) }()
	n.stop, n.wait = stop, sync.OnceValue(func() error { return <-served })
	t.Cleanup(func() {
		n.crash() // faster than a drain, which has its own scenarios
		_ = n.wait()
	})
	testkit.Must(t, n.Ready(t.Context()))
}

func (*node) info(ctx context.Context) callInfo {
	info := mpreg.InfoFromContext(ctx)
	return callInfo{Function: info.Function, Caller: info.Identity.Name, Headers: info.Headers, Locs: info.Locs, Shard: info.Shard}
}

func (*node) call(ctx context.Context, fun, key string) (any, error) {
	return mpreg.FromContext(ctx).Call(ctx, fun, key)
}

func (n *node) drain(t *testing.T) {
	n.stop()
	testkit.Eventually(t, "the node drains", func() bool { return n.Status().State != "running" })
}

func (n *node) crash() {
	n.network.cut()
	n.stop()
}

// A network tracks the connections that a node accepts and dials, so that it can cut them.
type network struct {
	net.Listener
	mu    sync.Mutex
	conns []net.Conn
	isCut bool
}

func (n *network) Accept() (net.Conn, error) { return n.track(n.Listener.Accept()) }

func (n *network) dial(ctx context.Context, kind, addr string) (net.Conn, error) {
	return n.track(new(net.Dialer).DialContext(ctx, kind, addr))
}

func (n *network) track(conn net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.isCut {
		_ = conn.Close()
		return nil, net.ErrClosed
	}
	// The kernel would otherwise buffer megabytes of a stream before a slow caller stalls it.
	_ = conn.(*net.TCPConn).SetWriteBuffer(128 << 10)
	n.conns = append(n.conns, conn)
	return conn, nil
}

// connections returns all connections so far, oldest first.
func (n *network) connections() []net.Conn {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.conns)
}

func (n *network) cut() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.isCut = true
	for _, conn := range n.conns {
		_ = conn.Close()
	}
}
