package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"math/rand/v2"
	"net"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregtest"
)

// A steeringCluster's nodes provide "work", "ticks" and "nested", and all but the first two provide "remote".
type steeringCluster struct {
	*mpregtest.Cluster
	t    *testing.T
	runs atomic.Int64 // of "work"
}

func newSteeringCluster(t *testing.T, n int, opts ...mpregtest.Option) *steeringCluster {
	c := &steeringCluster{t: t}
	defaults := []mpregtest.Option{
		mpregtest.Latency(time.Millisecond), mpregtest.Seeds(min(n, 3)), mpregtest.Setup(c.register),
		mpregtest.ServerOptions(func(int) []mpreg.ServerOption { return []mpreg.ServerOption{mpreg.WithLogger(testkit.Quiet)} }),
	}
	c.Cluster = mpregtest.NewCluster(t, n, append(defaults, opts...)...)
	return c
}

func (c *steeringCluster) register(i int, s *mpreg.Server) error {
	s.MustRegister("work", func(d time.Duration) int {
		c.runs.Add(1)
		testkit.Pass(d)
		return i
	})
	s.MustRegister("ticks", func(n int) iter.Seq2[int, error] {
		return func(yield func(int, error) bool) {
			for k := 0; k < n && yield(k, nil); k++ {
				testkit.Pass(time.Second)
			}
		}
	})
	s.MustRegister("nested", func(ctx context.Context, function string) ([2]int, error) {
		inner, err := mpreg.Call[int](ctx, mpreg.FromContext(ctx), function, 0)
		return [2]int{i, inner}, err
	})
	if i >= 2 {
		s.MustRegister("remote", func(int) int { return i })
	}
	return nil
}

func (c *steeringCluster) urls(nodes ...int) string {
	var list []string
	for _, i := range nodes {
		list = append(list, c.Node(i).URL())
	}
	return strings.Join(list, ",")
}

func (c *steeringCluster) address(i int) string {
	u, err := url.Parse(c.Node(i).URL())
	testkit.Must(c.t, err)
	return u.Host + ":80"
}

func (c *steeringCluster) restart(nodes ...int) {
	for _, i := range nodes {
		_ = c.Node(i).Stop()
		c.Node(i).Restart()
		c.WaitConverged()
	}
}

// balancerURL is the URL of a load balancer that chooses a running node at random.
const balancerURL = "ws://balancer:80"

// A trackedClient records its connections.
type trackedClient struct {
	*mpreg.Client
	cluster *steeringCluster
	reaches func(node int) bool // nil allows all

	mu    sync.Mutex
	dials int
	open  map[*trackedConn]int // to the index of its node
}

type trackedConn struct {
	net.Conn
	client *trackedClient
}

func (c *trackedConn) Close() error {
	c.client.mu.Lock()
	delete(c.client.open, c)
	c.client.mu.Unlock()
	return c.Conn.Close()
}

func (c *steeringCluster) client(urls string, opts ...mpreg.ClientOption) *trackedClient {
	cl := &trackedClient{cluster: c, open: make(map[*trackedConn]int)}
	defaults := []mpreg.ClientOption{mpreg.WithLogger(testkit.Quiet), mpreg.WithDialer(cl.dial), mpreg.Timeout(5 * time.Second)}
	cl.Client = mpreg.NewClient(urls, append(defaults, opts...)...)
	c.t.Cleanup(func() { _ = cl.Close() })
	return cl
}

func (cl *trackedClient) dial(ctx context.Context, network, address string) (net.Conn, error) {
	c := cl.cluster
	cl.mu.Lock()
	cl.dials++
	cl.mu.Unlock()
	for _, i := range rand.Perm(len(c.Nodes())) {
		if "ws://"+address != balancerURL && address != c.address(i) || cl.reaches != nil && !cl.reaches(i) {
			continue
		}
		if conn, err := c.Dial(ctx, network, c.address(i)); err == nil {
			tracked := &trackedConn{conn, cl}
			cl.mu.Lock()
			defer cl.mu.Unlock()
			cl.open[tracked] = i
			return tracked, nil
		}
	}
	return nil, errors.New("connection refused")
}

func (cl *trackedClient) dialCount() int {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	return cl.dials
}

// node returns the index of the client's node. It must have exactly one connection, once those that are closing are gone.
func (cl *trackedClient) node() (index int) {
	t := cl.cluster.t
	t.Helper()
	testkit.Eventually(t, "the client has one connection", func() bool {
		cl.mu.Lock()
		defer cl.mu.Unlock()
		for _, i := range cl.open {
			index = i
		}
		return len(cl.open) == 1
	})
	return index
}

func (cl *trackedClient) call(function string, arg any) error {
	_, err := cl.Call(cl.cluster.t.Context(), function, arg)
	return err
}

func (cl *trackedClient) mustCall(function string, arg any) {
	cl.cluster.t.Helper()
	testkit.Must(cl.cluster.t, cl.call(function, arg))
}

func (cl *trackedClient) wantCode(function string, want mpreg.Code) {
	t := cl.cluster.t
	t.Helper()
	if e := nodetest.AsError(t, cl.call(function, 0)); e.Code != want {
		t.Fatalf("got %v, want %v", e, want)
	}
}

// keepCalling makes calls of "work" that overlap every move, until stop is called. Each must succeed, and run once.
func (c *steeringCluster) keepCalling(clients []*trackedClient) (stop func()) {
	const duration = 4 * time.Second
	var callers sync.WaitGroup
	var stopped atomic.Bool
	var calls atomic.Int64
	before := c.runs.Load()
	for _, cl := range clients {
		callers.Go(func() {
			for !stopped.Load() {
				calls.Add(1)
				if err := cl.call("work", duration); err != nil {
					c.t.Error(err)
					return
				}
			}
		})
	}
	testkit.Pass(time.Second) // they have connected
	return func() {
		stopped.Store(true)
		callers.Wait()
		if runs := c.runs.Load() - before; runs != calls.Load() {
			c.t.Errorf("%d calls have run %d times", calls.Load(), runs)
		}
	}
}

// counts returns the number of clients on each node.
func (c *steeringCluster) counts(clients []*trackedClient) []int {
	counts := make([]int, len(c.Nodes()))
	for _, cl := range clients {
		counts[cl.node()]++
	}
	return counts
}

func dialsOf(clients []*trackedClient) (sum int) {
	for _, cl := range clients {
		sum += cl.dialCount()
	}
	return sum
}

// zones puts each run of size nodes into a zone.
func zones(size int) mpregtest.Option {
	return mpregtest.Config(func(i int, cfg *mpreg.Config) { cfg.Prefer = []string{fmt.Sprint("zone=", i/size)} })
}
