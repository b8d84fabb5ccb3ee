package clustertest_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// gatedConn lets some bytes out, and the others only after its gate is open.
type gatedConn struct {
	net.Conn
	n       atomic.Int64
	most    int64
	blocked chan struct{}
	gate    chan struct{}
	once    sync.Once
}

func (c *gatedConn) Write(p []byte) (int, error) {
	if c.n.Add(int64(len(p))) > c.most {
		c.once.Do(func() { close(c.blocked) })
		<-c.gate
	}
	return c.Conn.Write(p)
}

// TestLargeCallWhileLinksSettle: a large call is on its way on a link that is
// being given up. The small GOAWAY must not overtake it.
func TestLargeCallWhileLinksSettle(t *testing.T) {
	lx, ux := testkit.Listen(t)
	ly, uy := testkit.Listen(t)
	release := make(chan struct{})
	var dialer net.Dialer
	x := nodetest.NewServer(t, mpreg.Config{Name: "x", Peers: []string{uy}}, mpreg.WithListener(lx),
		mpreg.WithDialer(func(ctx context.Context, n, a string) (net.Conn, error) {
			select {
			case <-release:
			case <-ctx.Done():
				return nil, ctx.Err()
			}
			return dialer.DialContext(ctx, n, a)
		}))
	var runs atomic.Int64
	testkit.Must(t, x.Register("length", func(s string) int { runs.Add(1); return len(s) }))
	g := &gatedConn{most: 300_000, blocked: make(chan struct{}), gate: make(chan struct{})}
	var gated atomic.Bool
	y := nodetest.NewServer(t, mpreg.Config{Name: "y", Peers: []string{ux}}, mpreg.WithListener(ly),
		mpreg.WithDialer(func(ctx context.Context, n, a string) (net.Conn, error) {
			c, err := dialer.DialContext(ctx, n, a)
			if err != nil || !gated.CompareAndSwap(false, true) {
				return c, err // if y hears nothing for a long time, it dials again
			}
			g.Conn = c
			return g, nil
		}))
	nodetest.Run(t, x)
	nodetest.Run(t, y)
	open := sync.OnceFunc(func() { close(g.gate) })
	t.Cleanup(open) // before the nodes are stopped
	nodetest.Acquainted(t, x, y)
	call := testkit.Later(func() (int, error) {
		return mpreg.Call[int](context.Background(), y.Client(), "length", strings.Repeat("x", 4<<20))
	})
	<-g.blocked
	close(release)
	testkit.Eventually(t, "two links", func() bool { return nodetest.Status(t, y).Links >= 2 && nodetest.Status(t, x).Links >= 2 })
	open()
	got := testkit.Within(t, "answer", call)
	if got.Err != nil {
		t.Errorf("the call is lost: %v; its function ran %d times", got.Err, runs.Load())
	}
}

// TestCallsWhileLinksSettle: no call is lost, whenever it begins.
func TestCallsWhileLinksSettle(t *testing.T) {
	testkit.Slow(t)
	for range 5 {
		lx, ux := testkit.Listen(t)
		ly, uy := testkit.Listen(t)
		x := nodetest.NewServer(t, mpreg.Config{Name: "x", Peers: []string{uy}}, mpreg.WithListener(lx))
		y := nodetest.NewServer(t, mpreg.Config{Name: "y", Peers: []string{ux}}, mpreg.WithListener(ly))
		testkit.Must(t, x.Register("fx", func(s string) int { return len(s) }))
		testkit.Must(t, y.Register("fy", func(s string) int { return len(s) }))
		sx, sy := nodetest.Run(t, x), nodetest.Run(t, y)
		var wg sync.WaitGroup
		for i := range 8 {
			cl, fn := x.Client(), "fy"
			if i%2 == 1 {
				cl, fn = y.Client(), "fx"
			}
			arg := strings.Repeat("x", 10)
			if i < 2 {
				arg = strings.Repeat("x", 300_000)
			}
			wg.Go(func() {
				for range 30 { // the first call begins as soon as there is a link
					if _, err := cl.With(mpreg.WaitForRoute()).Call(t.Context(), fn, arg); err != nil {
						t.Errorf("lost: %v", err)
						return
					}
				}
			})
		}
		wg.Wait()
		testkit.Must(t, sx())
		testkit.Must(t, sy())
	}
}

// TestTwoURLsOfOneNode: the dialing node gives up the second link.
func TestTwoURLsOfOneNode(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		m := testkit.NewNetwork("b", "a")
		m["alias"] = m["b"]
		b := nodetest.Serve(t, mpreg.Config{Name: "b"}, mpreg.WithListener(m["b"]))
		a := nodetest.Serve(t, mpreg.Config{Name: "a", Peers: []string{"ws://b", "ws://alias"}}, mpreg.WithListener(m["a"]), mpreg.WithDialer(m.Dial))
		testkit.Pass(time.Hour)
		if x, y := nodetest.Status(t, a).Links, nodetest.Status(t, b).Links; x != 1 || y != 1 {
			t.Errorf("%d and %d links", x, y)
		}
	})
}

// TestFlappingLink: if a link is lost again and again, the healthy node behind
// it still gets calls. Each call is answered, over a new link if necessary.
func TestFlappingLink(t *testing.T) {
	nodes := nodetest.Trio(t, func(i int, s *mpreg.Server) { nodetest.Whereabouts(t, s, fmt.Sprint("on-", i)) })
	var cut cutter
	c := nodetest.NewServer(t, mpreg.Config{Name: "node-3", Peers: []string{nodes[0].URL()}}, mpreg.WithDialer(cut.dial))
	nodetest.Run(t, c)
	nodetest.Acquainted(t, nodes[0], nodes[1], nodes[2], c)
	for range 20 {
		cut.all()
		for i, s := range nodes {
			got, err := mpreg.Call[string](t.Context(), c.Client(), fmt.Sprint("on-", i))
			switch {
			case err != nil && nodetest.AsError(t, err).Code != mpreg.Unavailable: // the call may have been in flight
				t.Errorf("%v", err)
			case err == nil && got != s.Name():
				t.Errorf("ran on %s", got)
			}
		}
	}
	testkit.Eventually(t, "all is well", func() bool {
		for _, m := range c.Members() {
			if m.State != mpreg.MemberAlive {
				return false
			}
		}
		return true
	})
	for i, s := range nodes {
		wantCall(t, c, fmt.Sprint("on-", i), s.Name())
	}
}

// cutter dials, and cuts what it has dialed.
type cutter struct {
	mu    sync.Mutex
	conns []net.Conn
}

func (c *cutter) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.conns = append(c.conns, conn)
	return conn, err
}

func (c *cutter) all() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.conns {
		if conn != nil {
			_ = conn.Close()
		}
	}
	c.conns = nil
}

// TestOneLinkBetweenTwoNodes: if two nodes have each other as peers, one link
// stays.
func TestOneLinkBetweenTwoNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 5
		c := mpregtest.NewCluster(t, n)
		testkit.Pass(time.Minute) // neither node dials again
		for _, node := range c.Nodes() {
			status, err := mpreg.Call[mpreg.Status](t.Context(), node.Server().Client(), "mpreg.status")
			if err != nil || status.Links != n-1 {
				t.Errorf("%s: %d links, %v", node.Name(), status.Links, err)
			}
		}
	})
}

// TestNoNodeRejectsItself: a node dials its peers only when it has room for
// their links.
func TestNoNodeRejectsItself(t *testing.T) {
	testkit.Slow(t)
	peers := make([]string, 64)
	for i := range peers {
		peers[i] = fmt.Sprintf("%s/%d", testkit.Nowhere, i)
	}
	for range 300 {
		var log testkit.Journal
		s, err := mpreg.NewServer(mpreg.Config{Peers: peers}, mpreg.WithLogger(log.Logger()))
		testkit.Must(t, err)
		stop := nodetest.Run(t, s)
		testkit.Must(t, stop())
		for _, line := range log.Final(t) {
			if strings.Contains(line, "is not serving") {
				t.Fatal(line)
			}
		}
	}
}

// TestReconnects: the status counts a link that was opened again after a fault, and not the
// first link to a node.
func TestReconnects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2)
		c.WaitConverged()
		for _, want := range []int64{0, 1, 2} {
			for i, n := range c.Nodes() {
				if got := n.Server().Status().Reconnects; got != want {
					t.Errorf("node %d counts %d links that were opened again, want %d", i, got, want)
				}
			}
			c.Partition([]int{0})
			testkit.Pass(time.Minute) // until both have given the link up
			c.Heal()
			c.WaitConverged()
		}
	})
}
