package clustertest_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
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

// sampledSeeds is a number of seeds of which a node first dials a sample, even if one is left out.
const sampledSeeds = 66

func seedURLs(prefix string, n int) (urls []string) {
	for i := range n {
		urls = append(urls, fmt.Sprintf("ws://%s-%d", prefix, i))
	}
	return urls
}

// joinBySeeds adds a node that cannot be dialed, and counts its dials. The host ip-N leads to node-N, as a pod's address
// does, hang-N never responds, and other hosts than these and node-N do not exist.
func joinBySeeds(t *testing.T, c *mpregtest.Cluster, seeds []string) (s *mpreg.Server, dials *atomic.Int64) {
	t.Helper()
	dials = new(atomic.Int64)
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		dials.Add(1)
		if strings.HasPrefix(addr, "hang-") {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return c.Dial(ctx, network, strings.Replace(addr, "ip-", "node-", 1))
	}
	var listener deafListener
	listener.closed, listener.close = context.WithCancel(context.Background())
	s, err := mpreg.NewServer(mpreg.Config{Peers: seeds, Unreachable: true},
		mpreg.WithLogger(slog.New(slog.DiscardHandler)), mpreg.WithDialer(dial), mpreg.WithListener(listener))
	testkit.Must(t, err)
	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Serve(t.Context()) })
	t.Cleanup(serving.Wait)
	return s, dials
}

func wantAlive(t *testing.T, s *mpreg.Server, want int) {
	t.Helper()
	if got := s.Status().Members.Alive; got != want {
		t.Errorf("%d nodes are alive, want %d", got, want)
	}
}

func TestNewcomerDialsFewOfManySeeds(t *testing.T) {
	testkit.Large(t)
	const nodes = sampledSeeds
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, nodes, withoutLogs, mpregtest.Seeds(1), mpregtest.Latency(time.Millisecond))
		s, dials := joinBySeeds(t, c, seedURLs("ip", nodes))
		testkit.Pass(time.Second)
		wantAlive(t, s, nodes+1)
		if got := dials.Load(); got > 20 {
			t.Errorf("the newcomer has dialed %d times, want at most 20", got)
		}
	})
}

func TestDeadSeedsDoNotHoldUpJoin(t *testing.T) {
	for prefix, wait := range map[string]time.Duration{"gone": 150 * time.Millisecond, "hang": 400 * time.Millisecond} {
		t.Run(prefix, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := mpregtest.NewCluster(t, 1, withoutLogs)
				s, _ := joinBySeeds(t, c, append(seedURLs(prefix, 200), c.Node(0).URL()))
				testkit.Pass(wait)
				wantAlive(t, s, 2)
			})
		})
	}
}

func TestNewcomerMergesGroupsAmongManySeeds(t *testing.T) {
	testkit.Large(t)
	const nodes = sampledSeeds // the last is a group of its own
	for _, prefix := range []string{"node", "ip"} {
		t.Run(prefix, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := mpregtest.NewCluster(t, nodes, withoutLogs, mpregtest.Seeds(1), mpregtest.NoWait(),
					mpregtest.Config(func(i int, cfg *mpreg.Config) {
						if i == nodes-1 {
							cfg.Peers = nil
						}
					}))
				testkit.Pass(2 * time.Second)
				wantAlive(t, c.Node(0).Server(), nodes-1)
				joinBySeeds(t, c, seedURLs(prefix, nodes))
				testkit.Pass(time.Second)
				if c.Node(nodes-1).Server().Status().Members.Alive == 1 {
					t.Error("the newcomer has not reached the separate group")
				}
				testkit.Pass(15 * time.Second) // the groups may learn of each other only by repair
				wantAlive(t, c.Node(0).Server(), nodes+1)
			})
		})
	}
}

func TestNewcomerDownloadsFunctionsOfReplicasOnce(t *testing.T) {
	testkit.Large(t)
	const nodes, services, size = 20, 2, 50_000
	for _, registersLate := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			register := func(i int, s *mpreg.Server) error {
				return s.Register(fmt.Sprint("service", i%services), documented(size, i%services))
			}
			opts := []mpregtest.Option{
				withoutLogs, mpregtest.Seeds(1), mpregtest.Latency(time.Millisecond),
				mpregtest.Config(func(i int, cfg *mpreg.Config) { cfg.Resources = []string{fmt.Sprint("shard=", i)} }),
			}
			if !registersLate {
				opts = append(opts, mpregtest.Setup(register))
			}
			c := mpregtest.NewCluster(t, nodes, opts...)
			if registersLate {
				for i, node := range c.Nodes() {
					testkit.Must(t, register(i, node.Server()))
				}
				testkit.Pass(time.Second)
			}
			s, _ := joinBySeeds(t, c, seedURLs("node", 1))
			testkit.Pass(time.Second)
			if got, limit := s.Status().GossipBytes.In, int64((services+1)*size); got > limit {
				t.Errorf("registersLate=%v: the newcomer has received %d bytes, want at most %d", registersLate, got, limit)
			}
			for i := range nodes {
				_, err := s.Client().With(mpreg.At(fmt.Sprint("shard=", i))).Call(t.Context(), fmt.Sprint("service", i%services))
				testkit.Must(t, err)
			}
		})
	}
}

// newGroups returns a cluster whose last few nodes have no seeds, so that each is a group of its own. Every node provides
// the function all at a shard of its own, and the last one also provides the function last.
func newGroups(t *testing.T, nodes, standalone int) *mpregtest.Cluster {
	t.Helper()
	c := mpregtest.NewCluster(t, nodes, withoutLogs, mpregtest.Seeds(1), mpregtest.NoWait(), mpregtest.Latency(time.Millisecond),
		mpregtest.Config(func(i int, cfg *mpreg.Config) {
			cfg.Resources = []string{fmt.Sprint("shard=", i)}
			if i >= nodes-standalone {
				cfg.Peers = nil
			}
		}),
		mpregtest.Setup(func(i int, s *mpreg.Server) error { return s.Register("all", func() int { return i }) }))
	testkit.Must(t, c.Node(nodes-1).Server().Register("last", func() {}))
	testkit.Pass(2 * time.Second)
	return c
}

// TestFirstCallsAmongManySeeds calls before, during and after the sample. A join takes 12 ms, and relayed calls and
// dials add to that, but no call may wait for one of gossip's timers.
func TestFirstCallsAmongManySeeds(t *testing.T) {
	testkit.Large(t)
	const small = 20 // a large cluster takes long to start, so most cases repeat the seeds with a query
	repeated := func(prefix string) (urls []string) {
		for i := range sampledSeeds {
			urls = append(urls, fmt.Sprintf("ws://%s-%d/?copy=%d", prefix, i%small, i/small))
		}
		return urls
	}
	names := seedURLs("node", small)
	for name, tt := range map[string]struct {
		seeds             []string
		nodes, standalone int
	}{
		"one cluster":                  {append(repeated("node"), names...), small, 0},
		"one cluster by address":       {repeated("ip"), small, 0},
		"separate group":               {append(repeated("node"), names...), small, 1},
		"group that matches the count": {seedURLs("ip", sampledSeeds)[1:], sampledSeeds, 1},
		"standalone seeds":             {append(repeated("node"), names...), small, small - 1},
		"seeds that are gone":          {append(seedURLs("gone", sampledSeeds), names...), small, 1},
		"seeds that hang":              {append(seedURLs("hang", 300), names...), small, 1},
	} {
		for _, delay := range []time.Duration{0, 6 * time.Millisecond, 15 * time.Millisecond, 500 * time.Millisecond} {
			inBubble(t, fmt.Sprint(name, " after ", delay), func(t *testing.T) {
				s, _ := joinBySeeds(t, newGroups(t, tt.nodes, tt.standalone), tt.seeds)
				testkit.Must(t, s.Ready(t.Context()))
				testkit.Pass(delay)
				_, err := s.Client().With(mpreg.Timeout(50*time.Millisecond)).Call(t.Context(), "last")
				testkit.Must(t, err)
			})
		}
	}
}

// TestFirstFanOutsIncludeDeferredSeeds hides a group among as many addresses as the large group has members.
func TestFirstFanOutsIncludeDeferredSeeds(t *testing.T) {
	testkit.Large(t)
	for name, count := range map[string]func(*testing.T, *mpreg.Client) int{
		"CallAll": func(t *testing.T, c *mpreg.Client) (replies int) {
			for _, err := range c.CallAll(t.Context(), "all") {
				testkit.Must(t, err)
				replies++
			}
			return replies
		},
		"wildcard": func(t *testing.T, c *mpreg.Client) int {
			r := mpreg.NewRequest()
			shards := r.Add("all").AtEach("shard=*").RequireShards(1)
			response, err := c.Do(t.Context(), r)
			testkit.Must(t, err)
			results, err := mpreg.Get[[]int](response, shards)
			testkit.Must(t, err)
			return len(results)
		},
	} {
		for trial := range 2 { // the sample may include the separate group
			inBubble(t, fmt.Sprint(name, " ", trial), func(t *testing.T) {
				s, _ := joinBySeeds(t, newGroups(t, sampledSeeds, 1), seedURLs("ip", sampledSeeds)[1:])
				testkit.Pass(500 * time.Millisecond)
				if got := count(t, s.Client()); got != sampledSeeds {
					t.Errorf("%d nodes have replied, want %d", got, sampledSeeds)
				}
			})
		}
	}
}

func TestNodesThatStartTogetherAreSoonReady(t *testing.T) {
	testkit.Large(t)
	const nodes = 40
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, nodes, withoutLogs, mpregtest.NoWait(), mpregtest.Latency(time.Millisecond),
			mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.Peers = seedURLs("node", nodes) }))
		testkit.Pass(90 * time.Millisecond)
		for _, node := range c.Nodes() {
			probe := httptest.NewRecorder()
			node.Server().ServeReady(probe, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/readyz", nil))
			if probe.Code != http.StatusOK {
				t.Errorf("%s is not ready: %s", node.Name(), probe.Body)
			}
		}
	})
}
