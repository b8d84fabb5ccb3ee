package clustertest_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

const (
	storedSize   = 20_000
	routeLatency = 20 * time.Millisecond
	promptStop   = 3 * time.Second  // of fake time; a drain that waits for a lease to expire takes at least 20 s
	cutNoticed   = 10 * time.Second // by then, what a cut connection has lost was sent again
)

// A routeCluster runs graphs whose stored results wait for a slow command. Every node provides every function under
// its name, and none is idempotent, so a result that is lost fails its request.
type routeCluster struct {
	*mpregtest.Cluster
	t     *testing.T
	loads atomic.Int64
}

func newRouteCluster(t *testing.T, n int, configure func(i int, cfg *mpreg.Config)) *routeCluster {
	t.Helper()
	c := &routeCluster{t: t}
	load := func(d time.Duration) string {
		c.loads.Add(1)
		testkit.Pass(d)
		return strings.Repeat("x", storedSize)
	}
	c.Cluster = mpregtest.NewCluster(t, n, mpregtest.Seeds(2), mpregtest.Latency(routeLatency),
		mpregtest.Config(func(i int, cfg *mpreg.Config) {
			cfg.KeepBytes = storedSize / 10
			configure(i, cfg)
		}),
		mpregtest.ServerOptions(func(int) []mpreg.ServerOption {
			return []mpreg.ServerOption{mpreg.WithLogger(slog.New(slog.DiscardHandler))}
		}),
		mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			return errors.Join(
				s.Register("load", load, s.Name()),
				s.Register("wait", testkit.Pass, s.Name()),
				s.Register("size", func(parts []string, _ any) int { return len(strings.Join(parts, "")) }, s.Name()))
		}))
	return c
}

func allReachable(int, *mpreg.Config) {}

// unreachableFrom makes the nodes from index first on accept no connections.
func unreachableFrom(first int) func(int, *mpreg.Config) {
	return func(i int, cfg *mpreg.Config) { cfg.Unreachable = i >= first }
}

// A slowGraph stores results on the holder, waits on the coordinator, and then uses them on the consumer.
type slowGraph struct {
	coordinator, holder, consumer int
	wait                          time.Duration
	load                          time.Duration // how long a result takes
	results                       int           // 0 means 1
}

func (c *routeCluster) do(ctx context.Context, g slowGraph) error {
	r := mpreg.NewRequest()
	parts := make([]any, max(g.results, 1))
	for i := range parts {
		parts[i] = r.Add("load", g.load).At(c.Node(g.holder).Name())
	}
	size := r.Add("size", parts, r.Add("wait", g.wait).At(c.Node(g.coordinator).Name())).At(c.Node(g.consumer).Name())
	response, err := c.Node(g.coordinator).Server().Client().Do(ctx, r)
	if err != nil {
		return fmt.Errorf("%+v: %w", g, err)
	}
	if n, err := mpreg.Get[int](response, size); err != nil || n != len(parts)*storedSize {
		return fmt.Errorf("%+v: got %d, %w", g, n, err)
	}
	return nil
}

// start starts graphs that must succeed. The function that it returns waits for them, and checks that they leave
// nothing behind long before a lease would expire.
func (c *routeCluster) start(graphs ...slowGraph) (finish func()) {
	var running sync.WaitGroup
	for _, g := range graphs {
		running.Go(func() {
			if err := c.do(c.t.Context(), g); err != nil {
				c.t.Error(err)
			}
		})
	}
	return func() {
		c.t.Helper()
		running.Wait()
		testkit.Pass(cutNoticed)
		holdsNothing(c.t, c.Cluster)
	}
}

func (c *routeCluster) stopPromptly(i int) {
	c.t.Helper()
	start := time.Now()
	err := c.Node(i).Stop()
	if took := time.Since(start); err != nil || took > promptStop {
		c.t.Errorf("node %d stopped after %v with %v", i, took, err)
	}
}

// In a cluster that is no full mesh, a coordinator has no standing connection to most holders, and can have none to
// some. Their results outlast minutes of waiting, and a restart of every second holder.
func TestStoredResultsOutlastSlowCommandInLargeCluster(t *testing.T) {
	testkit.Large(t)
	synctest.Test(t, func(t *testing.T) {
		const nodes, firstUnreachable = 20, 16
		c := newRouteCluster(t, nodes, unreachableFrom(firstUnreachable))
		var graphs []slowGraph
		for holder := 2; holder < nodes-1; holder++ {
			graphs = append(graphs,
				slowGraph{coordinator: 0, holder: holder, consumer: 1, wait: 150 * time.Second},
				slowGraph{coordinator: nodes - 1, holder: holder, consumer: 16, wait: 150 * time.Second})
		}
		finish := c.start(graphs...)
		testkit.Pass(100 * time.Second) // an idle connection would be closed by now
		for holder := 3; holder < nodes-1; holder += 2 {
			c.stopPromptly(holder)
			c.Node(holder).Restart()
			testkit.Pass(time.Second)
		}
		finish()
		if n := c.loads.Load(); n != int64(len(graphs)) {
			t.Errorf("%d results were computed for %d graphs", n, len(graphs))
		}
	})
}

// Any node can be the coordinator, the holder or the consumer, although most pairs need a relay.
func TestStoredResultsPassBetweenUnreachableNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const nodes = 4
		c := newRouteCluster(t, nodes, unreachableFrom(1))
		var graphs []slowGraph
		for i := range nodes * nodes * nodes {
			graphs = append(graphs, slowGraph{coordinator: i % nodes, holder: i / nodes % nodes, consumer: i / nodes / nodes, wait: time.Minute})
		}
		c.start(graphs...)()
	})
}

// The result of a relayed command stays on its node too.
func TestRelayedResultDoesNotPassThroughRelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRouteCluster(t, 3, unreachableFrom(1))
		before := c.Bytes(2, 0)
		c.start(slowGraph{coordinator: 1, holder: 2, consumer: 2, wait: time.Minute})()
		if n := c.Bytes(2, 0) - before; n >= storedSize {
			t.Errorf("the holder sent the relay %d bytes", n)
		}
	})
}

// A connection is cut at any time in the life of a stored result, and perhaps its holder then drains.
func TestStoredResultSurvivesCut(t *testing.T) {
	const coordinator, holder, consumer = 0, 1, 2
	const wait = 80 * time.Second
	for name, row := range map[string]struct {
		from, to int
		oneWay   bool
		at       time.Duration
		drain    time.Duration // after the cut; 0 for none
	}{
		"renewals":           {from: coordinator, to: holder, at: time.Second},
		"renewals, one way":  {from: coordinator, to: holder, at: 9 * time.Second, oneWay: true},
		"fetch":              {from: consumer, to: holder, at: time.Second},
		"fetch in flight":    {from: consumer, to: holder, at: wait},
		"handover":           {from: coordinator, to: holder, at: time.Second, drain: 20 * time.Second},
		"handover in flight": {from: coordinator, to: holder, at: time.Second, drain: time.Millisecond},
		"release in flight":  {from: coordinator, to: holder, at: wait},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newRouteCluster(t, 4, allReachable)
				finish := c.start(slowGraph{coordinator: coordinator, holder: holder, consumer: consumer, wait: wait})
				testkit.Pass(row.at)
				c.Cut(row.from, row.to)
				if !row.oneWay {
					c.Cut(row.to, row.from)
				}
				if row.drain > 0 {
					testkit.Pass(row.drain)
					stopped := testkit.Later(func() (any, error) { return nil, c.Node(holder).Stop() })
					defer func() { testkit.Must(t, (<-stopped).Err) }()
					testkit.Pass(cutNoticed)
					if n := c.Node(holder).Server().Status().Leases.Count; n != 0 {
						t.Errorf("the draining node still holds %d results", n)
					}
				}
				finish()
			})
		})
	}
}

// The holder drains while its results are computed, wait, or are being fetched.
func TestHolderDrainsAtAnyTime(t *testing.T) {
	for at := 3 * routeLatency; at < 20*routeLatency; at += 3 * routeLatency / 2 {
		synctest.Test(t, func(t *testing.T) {
			c := newRouteCluster(t, 5, unreachableFrom(2))
			g := slowGraph{coordinator: 2, holder: 3, consumer: 4, load: 2 * routeLatency, wait: 10 * routeLatency, results: 3}
			finish := c.start(g)
			testkit.Pass(at)
			c.stopPromptly(g.holder)
			finish()
		})
	}
}

// A draining coordinator serves its own results through relays, and releases those of others before it stops.
func TestCoordinatorDrainsBehindRelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRouteCluster(t, 5, unreachableFrom(2))
		finish := c.start(
			slowGraph{coordinator: 2, holder: 2, consumer: 4, wait: 15 * time.Second},
			slowGraph{coordinator: 2, holder: 3, consumer: 4, wait: 15 * time.Second})
		testkit.Pass(time.Second)
		testkit.Must(t, c.Node(2).Stop())
		finish()
	})
}

// The only relay restarts just when a result is needed.
func TestStoredResultOutlastsItsOnlyRelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRouteCluster(t, 3, unreachableFrom(1))
		finish := c.start(slowGraph{coordinator: 1, holder: 2, consumer: 1, wait: 5 * time.Second})
		testkit.Pass(4 * time.Second)
		c.stopPromptly(0)
		testkit.Pass(3 * time.Second)
		c.Node(0).Restart()
		finish()
	})
}

// A handover takes no more than the coordinator may store. The rest is fetched from the draining node.
func TestHandoverRespectsLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const results, room = 10, 4
		c := newRouteCluster(t, 3, func(i int, cfg *mpreg.Config) {
			if i == 0 {
				cfg.MaxLeaseBytes = room*storedSize + storedSize/2
				cfg.MaxInFlightBytes = 3 * storedSize
			}
		})
		finish := c.start(slowGraph{coordinator: 0, holder: 1, consumer: 2, wait: 20 * time.Second, results: results})
		testkit.Pass(time.Second)
		before := c.Bytes(1, 0)
		stopped := testkit.Later(func() (any, error) { return nil, c.Node(1).Stop() })
		testkit.Pass(15 * time.Second)
		if n := c.Node(0).Server().Status().Leases.Count; n != room {
			t.Errorf("the coordinator holds %d results, want %d", n, room)
		}
		if n := (c.Bytes(1, 0) - before) / storedSize; n != room {
			t.Errorf("the coordinator fetched %d results, want %d", n, room)
		}
		finish()
		testkit.Must(t, (<-stopped).Err)
	})
}

// A request is canceled while a relayed lease is on its way. That lease must not delay its holder's drain.
func TestLateRelayedLeaseIsReleased(t *testing.T) {
	for at := routeLatency / 2; at < 5*routeLatency; at += routeLatency {
		synctest.Test(t, func(t *testing.T) {
			c := newRouteCluster(t, 3, unreachableFrom(1))
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(at, cancel)
			if err := c.do(ctx, slowGraph{coordinator: 1, holder: 2, consumer: 0, wait: time.Second}); !errors.Is(err, context.Canceled) {
				t.Errorf("got %v, want canceled", err)
			}
			testkit.Pass(time.Second)
			holdsNothing(t, c.Cluster)
		})
	}
}
