package clustertest_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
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
	const nodes = 40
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
	const nodes = 40 // the last is a group of its own
	for prefix, wait := range map[string]time.Duration{"node": time.Second, "ip": 20 * time.Second} {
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
				testkit.Pass(wait)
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

func TestFirstCallReachesGroupAmongManySeeds(t *testing.T) {
	testkit.Large(t)
	const nodes = 20 // the last is a group of its own
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, nodes, withoutLogs, mpregtest.Seeds(1), mpregtest.NoWait(), mpregtest.Latency(time.Millisecond),
			mpregtest.Config(func(i int, cfg *mpreg.Config) {
				if i == nodes-1 {
					cfg.Peers = nil
				}
			}))
		testkit.Must(t, c.Node(nodes-1).Server().Register("separate", func() {}))
		testkit.Pass(2 * time.Second)
		s, _ := joinBySeeds(t, c, append(seedURLs("node", nodes), seedURLs("gone", 30)...))
		testkit.Must(t, s.Ready(t.Context()))
		_, err := s.Client().Call(t.Context(), "separate")
		testkit.Must(t, err)
	})
}
