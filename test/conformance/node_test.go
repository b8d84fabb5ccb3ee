package conformance_test

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
)

// spreadTime is the time over which clients move after a node has joined.
const spreadTime = time.Second

// A node is a Server on loopback TCP that a scenario can drain or crash.
type node struct {
	*mpreg.Server
	network *network
	stop    context.CancelFunc
	wait    func() error // returns the error of Serve

	endLameDuck context.CancelFunc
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
		if f.sharded {
			opts = append(opts, mpreg.Sharded())
		}
		if f.params != nil {
			opts = append(opts, mpreg.Params(f.params...))
		}
		testkit.Must(t, n.Register(name, mpreg.Func(f.fn, opts...), f.locs...))
	}
}

func (n *node) serve(t *testing.T) {
	lameDuck, endLameDuck := context.WithCancel(context.Background())
	n.endLameDuck = endLameDuck
	ctx, stop := context.WithCancel(nodestate.WithSpreadTime(nodestate.WithLameDuckEnd(context.Background(), lameDuck.Done()), spreadTime))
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
	return callInfo{
		Function: info.Function, Caller: info.Identity.Name, Sender: info.Sender, Headers: info.Headers, Locs: info.Locs, Shard: info.Shard,
	}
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
	n.endLameDuck()
	n.stop()
}

// A network tracks the connections that a node accepts and dials, so that it can cut them.
type network struct {
	net.Listener
	refusesAccepts, refusesDials atomic.Bool
	isFar                        atomic.Bool // new connections seem to come from another machine

	pausable bool         // its connections lack the fast paths of TCP; set before it is used
	paused   sync.RWMutex // locked during a pause

	mu    sync.Mutex
	conns []net.Conn
	isCut bool
}

func (n *network) Accept() (net.Conn, error) {
	conn, err := n.Listener.Accept()
	if err == nil && n.refusesAccepts.Load() {
		_ = conn.Close() // the server's first read fails
		return conn, nil
	}
	return n.track(conn, err)
}

func (n *network) dial(ctx context.Context, kind, addr string) (net.Conn, error) {
	if n.refusesDials.Load() {
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	}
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
	if n.isFar.Load() {
		return farConn{conn}, nil
	}
	if n.pausable {
		return pausableConn{conn, n}, nil
	}
	return conn, nil
}

// pause holds back everything that the node receives for d, and then lets it catch up. The network must be pausable.
func (n *network) pause(d time.Duration) {
	n.paused.Lock()
	testkit.Delay(d)
	n.paused.Unlock()
	testkit.Delay(d / 8)
}

type farConn struct{ net.Conn }

func (farConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(198, 51, 100, 4), Port: 50000} }

type pausableConn struct {
	net.Conn
	network *network
}

func (c pausableConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.network.paused.RLock()
	defer c.network.paused.RUnlock()
	return n, err
}

// connections returns all connections so far, oldest first.
func (n *network) connections() []net.Conn {
	n.mu.Lock()
	defer n.mu.Unlock()
	return slices.Clone(n.conns)
}

// disconnect closes the connections between two networks.
func (n *network) disconnect(other *network) {
	for _, conn := range n.connections() {
		isOtherEnd := func(end net.Conn) bool {
			return end.LocalAddr().String() == conn.RemoteAddr().String() && end.RemoteAddr().String() == conn.LocalAddr().String()
		}
		if slices.ContainsFunc(other.connections(), isOtherEnd) {
			_ = conn.Close()
		}
	}
}

func (n *network) cut() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.isCut = true
	for _, conn := range n.conns {
		_ = conn.Close()
	}
}
