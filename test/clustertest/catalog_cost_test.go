package clustertest_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gorilla/websocket"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

var withoutLogs = mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
	return []mpreg.ServerOption{mpreg.WithLogger(slog.New(slog.DiscardHandler))}
})

// documented returns a function that takes about size bytes in a catalog.
func documented(size, serial int) *mpreg.Function {
	return mpreg.Func(func() {}, mpreg.Doc(fmt.Sprint(serial, strings.Repeat("d", size))))
}

// largeCatalogs gives the first nodes catalogs of about size bytes.
func largeCatalogs(nodes, size int) mpregtest.Option {
	return mpregtest.Setup(func(node int, s *mpreg.Server) error {
		if node < nodes {
			s.MustRegister("large", documented(size, node))
		}
		return nil
	})
}

// A downlink is the slow incoming direction of a host's network, which its connections share.
type downlink struct {
	perByte time.Duration

	mu     sync.Mutex
	freeAt time.Time
	bytes  int
}

// carry waits until n more bytes have had their turn.
func (d *downlink) carry(n int) {
	d.mu.Lock()
	d.bytes += n
	wait := max(time.Until(d.freeAt), 0) + time.Duration(n)*d.perByte
	d.freeAt = time.Now().Add(wait)
	d.mu.Unlock()
	testkit.Pass(wait)
}

type slowConn struct {
	net.Conn
	down *downlink
}

func (c slowConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), 1500)])
	c.down.carry(n)
	return n, err
}

// deafListener accepts no connections.
type deafListener struct {
	closed context.Context //nolint:containedctx // it is only a signal
	close  context.CancelFunc
}

func (l deafListener) Accept() (net.Conn, error) {
	<-l.closed.Done()
	return nil, net.ErrClosed
}

func (l deafListener) Close() error {
	l.close()
	return nil
}

func (deafListener) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }

// joinSlowly adds a node that receives over down.
func joinSlowly(t *testing.T, c *mpregtest.Cluster, down *downlink) *mpreg.Server {
	t.Helper()
	return joinThrough(t, c, func(conn net.Conn) net.Conn { return slowConn{conn, down} })
}

// joinThrough adds a node that cannot be dialed, and wraps its connections.
func joinThrough(t *testing.T, c *mpregtest.Cluster, wrap func(net.Conn) net.Conn) *mpreg.Server {
	t.Helper()
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := c.Dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return wrap(conn), nil
	}
	var listener deafListener
	listener.closed, listener.close = context.WithCancel(context.Background())
	s, err := mpreg.NewServer(mpreg.Config{Peers: []string{c.Node(0).URL()}, Unreachable: true},
		mpreg.WithLogger(slog.New(slog.DiscardHandler)), mpreg.WithDialer(dial), mpreg.WithListener(listener))
	testkit.Must(t, err)
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Serve(t.Context()) })
	t.Cleanup(serving.Wait)
	return s
}

func TestSlowJoinDownloadsEachCatalogOnce(t *testing.T) {
	testkit.Large(t)
	for _, tt := range []struct {
		name        string
		nodes, size int
		changing    bool
	}{
		{name: "catalogs in one piece", nodes: 5, size: 60_000},
		{name: "more nodes than links", nodes: 20, size: 200_000},
		{name: "catalogs change", nodes: 4, size: 300_000, changing: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := mpregtest.NewCluster(t, tt.nodes, withoutLogs, largeCatalogs(tt.nodes, tt.size))
				total := tt.nodes * tt.size
				down := &downlink{perByte: 20 * time.Second / time.Duration(total)}
				s := joinSlowly(t, c, down)
				functions := 1
				for i := range 25 * 4 {
					if tt.changing {
						c.Node(i%tt.nodes).Server().MustRegister(fmt.Sprint("f", i), func() {})
						functions++
					}
					testkit.Pass(time.Second / 4)
				}
				if got := s.Status().Members.Alive; got != tt.nodes+1 {
					t.Errorf("%d nodes are alive, want %d", got, tt.nodes+1)
				}
				list, err := mpreg.Call[[]mpreg.FunctionInfo](t.Context(), s.Client(), "mpreg.functions")
				if err != nil || len(list) != functions {
					t.Errorf("got %d functions, %v; want %d", len(list), err, functions)
				}
				down.mu.Lock()
				defer down.mu.Unlock()
				if down.bytes > total+total/10+50_000 {
					t.Errorf("received %d bytes for %d bytes of catalogs", down.bytes, total)
				}
			})
		})
	}
}

func TestCatalogChangesStaySmall(t *testing.T) {
	register := func(c *mpregtest.Cluster, size, i int) {
		c.Node(0).Server().MustRegister("get", documented(size, i), fmt.Sprint("s=", i))
	}
	for _, tt := range []struct {
		name              string
		changes, maxBytes int // per change
		change            func(t *testing.T, c *mpregtest.Cluster, i int)
	}{
		{"additions and removals", 200, 500, func(_ *testing.T, c *mpregtest.Cluster, i int) {
			register(c, 0, i)
			c.Node(0).Server().Unregister("get", fmt.Sprint("s=", i-10))
		}},
		{"too large to push", 3, 101_000, func(_ *testing.T, c *mpregtest.Cluster, i int) { register(c, 100_000, i) }},
		{"missed by a peer", 2, 20_000, func(_ *testing.T, c *mpregtest.Cluster, i int) {
			c.Partition([]int{0}, []int{1})
			for j := range 100 {
				register(c, 0, 100*i+j)
				testkit.Pass(200 * time.Millisecond)
			}
			c.Heal()
			c.WaitConverged()
		}},
		{"workers exit", 200, 1000, func(t *testing.T, c *mpregtest.Cluster, i int) {
			w := testkit.DialWorker(t, c.Node(0).URL(), websocket.Dialer{NetDialContext: c.Dial})
			w.Register(fmt.Sprintf(`{"fun":"shard","locs":["gpu","s=%d"]}`, i))
			testkit.Pass(10 * time.Millisecond)
			sayGoodbye(w, "")
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := mpregtest.NewCluster(t, 2, withoutLogs, largeCatalogs(1, 500_000))
				before := c.Bytes(0, 1)
				for i := range tt.changes {
					tt.change(t, c, i)
					testkit.Pass(10 * time.Millisecond)
				}
				c.WaitConverged()
				if each := int(c.Bytes(0, 1)-before) / tt.changes; each > tt.maxBytes {
					t.Errorf("each change took %d bytes, want at most %d", each, tt.maxBytes)
				}
			})
		})
	}
}

// BenchmarkCatalogChange measures the owner and one peer together, while a registration is replaced by another.
func BenchmarkCatalogChange(b *testing.B) {
	for _, n := range []int{5000, 50_000} {
		b.Run(fmt.Sprintf("offers=%d", n), func(b *testing.B) {
			fn := mpreg.Func(func() {})
			c := mpregtest.NewCluster(b, 2, withoutLogs, mpregtest.Setup(func(node int, s *mpreg.Server) error {
				for i := 0; node == 0 && i < n; i++ {
					s.MustRegister("get", fn, fmt.Sprint("s=", i))
				}
				return nil
			}))
			owner, peer := c.Node(0).Server(), c.Node(1).Server().Client()
			before := c.Bytes(0, 1)
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				owner.Unregister("get", fmt.Sprint("s=", i))
				owner.MustRegister("get", fn, fmt.Sprint("s=", n+i))
				testkit.Eventually(b, "the peer has the change", func() bool {
					found, _ := mpreg.Call[[]mpreg.Provider](b.Context(), peer, "mpreg.providers", "get", fmt.Sprint("s=", n+i))
					return len(found) > 0
				})
			}
			b.ReportMetric(float64(c.Bytes(0, 1)-before)/float64(b.N), "wire-B/op")
		})
	}
}
