package dashboards_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/nodetest"
	"github.com/mpreg/mpreg/mpregprom"
)

// cluster is three nodes under load. Each of them has its metrics on its port.
type cluster struct {
	nodes [3]*mpreg.Server
	slow  atomic.Int64 // how long the function "work" takes at the last node, in nanoseconds
}

func newCluster(t *testing.T, opts ...mpreg.ServerOption) *cluster {
	t.Helper()
	c := new(cluster)
	cfg := mpreg.Config{TLSCA: testkit.NewCA(t).File} // a certificate to report, without the cost of TLS
	for i := range c.nodes {
		cfg.Name = fmt.Sprint("node-", i)
		s := nodetest.NewServer(t, cfg, opts...)
		metrics := prometheus.NewRegistry()
		testkit.Must(t, mpregprom.Register(metrics, s))
		s.Handle("GET /metrics", promhttp.HandlerFor(metrics, promhttp.HandlerOpts{DisableCompression: true})) // slow with the race detector
		c.register(t, i, s)
		nodetest.Run(t, s)
		c.nodes[i] = s
		cfg.Peers = append(slices.Clone(cfg.Peers), s.URL())
	}
	nodetest.Acquainted(t, c.nodes[:]...)
	return c
}

// register gives a node its functions. What the panels show has to happen: large results,
// limits that are reached, calls that take long, functions that ignore their context.
func (c *cluster) register(t *testing.T, i int, s *mpreg.Server) {
	add := func(name string, fn any, locs ...string) { testkit.Must(t, s.Register(name, fn, locs...)) }
	add("fail", func() error { return errors.New("out of paper") })
	add("image", func() []byte { return make([]byte, 2<<20) }, s.Name())
	add("size", func(b []byte) int { return len(b) }, s.Name())
	add("work", func(x int) int {
		if i == len(c.nodes)-1 {
			testkit.Delay(time.Duration(c.slow.Load()))
		}
		return x
	})
	var reads atomic.Int64 // per node, so that the slow calls cannot all land on one node
	add("read", mpreg.Func(func() {
		if reads.Add(1)%10 == 0 {
			testkit.Delay(50 * time.Millisecond)
		}
	}, mpreg.Idempotent()))
	if i < 2 {
		add("print", mpreg.Func(func() { testkit.Delay(10 * time.Millisecond) }, mpreg.MaxConcurrent(1), mpreg.MaxQueued(1)))
	}
	if i == 0 {
		// Overdue calls must overlap. Calls and scrapes both come once a second, so a scrape could hit a gap every time.
		add("stubborn", func() { testkit.Delay(3 * time.Second) })
		add("retired", func() {})
	}
}

// load makes calls until the test ends.
func (c *cluster) load(t *testing.T) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	t.Cleanup(func() { stop(); callers.Wait() })
	every := func(pause time.Duration, call func()) {
		callers.Go(func() {
			tick := time.NewTicker(pause)
			defer tick.Stop()
			for ctx.Err() == nil {
				call()
				select {
				case <-tick.C:
				case <-ctx.Done():
				}
			}
		})
	}
	c.nodes[0].Unregister("retired")
	client := nodetest.Connect(t, c.nodes[0].URL())
	call := func(pause time.Duration, name string, args []any, opts ...mpreg.CallOption) {
		every(pause, func() { _, _ = client.With(opts...).Call(ctx, name, args...) })
	}
	for _, node := range c.nodes { // if the cluster could choose, it would avoid a slow node
		for range 4 { // the alert needs enough calls even when they are slow
			call(100*time.Millisecond, "work", []any{1}, mpreg.OnNode(node.Name()))
		}
	}
	for range 5 { // two run and two wait
		call(60*time.Millisecond, "print", nil)
	}
	call(25*time.Millisecond, "read", nil, mpreg.Hedge(10*time.Millisecond))
	call(50*time.Millisecond, "fail", nil)
	call(time.Second, "stubborn", nil, mpreg.Timeout(100*time.Millisecond))
	every(time.Second, func() {
		r := mpreg.NewRequest()
		image := r.Add("image").At(c.nodes[1].Name())
		r.Add("size", image).At(c.nodes[2].Name())
		_, _ = client.Do(ctx, r)
	})
}

// address returns the address at which a node has its metrics.
func address(t *testing.T, s *mpreg.Server) string {
	t.Helper()
	u, err := url.Parse(s.URL())
	testkit.Must(t, err)
	return u.Host
}

// readMetrics returns what a node tells Prometheus.
func readMetrics(t *testing.T, s *mpreg.Server) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address(t, s)+"/metrics", http.NoBody)
	testkit.Must(t, err)
	response, err := http.DefaultClient.Do(r)
	testkit.Must(t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	testkit.Must(t, err)
	if response.StatusCode != http.StatusOK {
		t.Fatalf("%s: got %s, want StatusCode %v", response.Status, text, http.StatusOK)
	}
	return string(text)
}
