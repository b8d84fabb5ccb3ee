package clustertest_test

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestCallsStayInTheirZone has three zones of four nodes. Half of each provide "nested" and half "work", so that every call
// leaves its node. A client lists all nodes, those of its zone first.
func TestCallsStayInTheirZone(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		const size, count = 4, 12
		c := newSteeringCluster(t, count, zones(size), mpregtest.Setup(func(i int, s *mpreg.Server) error {
			s.Unregister([]string{"work", "nested"}[i%2])
			return nil
		}))
		var clients []*trackedClient
		for first := range count {
			var order []int
			for k := range count {
				order = append(order, (first+k)%count)
			}
			clients = append(clients, c.client(c.urls(order...)))
		}
		wantLocal := func(when string, least int) {
			const rounds = 25
			local := 0
			for i, cl := range slices.Repeat(clients, rounds) {
				path, err := mpreg.Call[[2]int](t.Context(), cl.Client, "nested", "work")
				testkit.Must(t, err)
				if zone := i % count / size; cl.node()/size == zone && path[0]/size == zone && path[1]/size == zone {
					local++
				}
			}
			share := 100 * local / (rounds * count)
			t.Logf("%s, %d%% of the calls stay in their zone", when, share)
			if share < least {
				t.Fail()
			}
		}
		wantLocal("at first", 98)
		c.restart(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11)
		wantLocal("right after a rolling restart", 0)
		testkit.Pass(toSpread)
		wantLocal("minutes later", 98)
		for _, n := range c.Nodes()[:size] {
			n.Kill()
		}
		c.WaitConverged()
		wantLocal("without a zone", 66)
		for _, n := range c.Nodes()[:size] {
			n.Restart()
		}
		testkit.Pass(toSpread)
		wantLocal("after its return", 98)
	})
}

func TestOverloadedZoneOverflows(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSteeringCluster(t, 6, zones(2), mpregtest.Setup(func(i int, s *mpreg.Server) error {
			return s.Register("limited", mpreg.Func(func(d time.Duration) { testkit.Pass(d) }, mpreg.MaxConcurrent(2)))
		}))
		cl := c.client(c.urls(0, 1))
		var callers sync.WaitGroup
		for range 40 { // twice what a zone runs and queues
			callers.Go(func() {
				for range 50 {
					if err := cl.call("limited", 20*time.Millisecond); err != nil {
						t.Error(err)
						return
					}
				}
			})
		}
		callers.Wait()
	})
}

func TestClientsStayAwayFromFullZone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSteeringCluster(t, 2, zones(1), mpregtest.Config(func(i int, cfg *mpreg.Config) { cfg.MaxInFlight = 2 + 100*i }))
		cl := c.client(c.urls(0, 1))
		cl.mustCall("work", 0)
		testkit.Pass(time.Minute)
		stop := c.keepCalling(slices.Repeat([]*trackedClient{cl}, 5))
		testkit.Pass(4 * time.Minute)
		stop()
		if cl.node() != 1 {
			t.Error("the client is still on the full node")
		}
		testkit.Pass(10 * time.Minute)
		if cl.node() != 0 {
			t.Error("the client has not returned")
		}
	})
}

func TestChainReturnsToZone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSteeringCluster(t, 4, zones(2))
		c.Node(0).Server().Unregister("work")
		c.WaitConverged()
		r := mpreg.NewRequest()
		second := r.Add("work", r.Add("remote", 0))
		response, err := c.client(c.urls(0)).Do(t.Context(), r)
		testkit.Must(t, err)
		if node, err := mpreg.Get[int](response, second); err != nil || node != 1 {
			t.Errorf("the second command has run on node %d: %v", node, err)
		}
	})
}

func TestOwnPreferenceWins(t *testing.T) {
	testkit.Slow(t)
	for name, urls := range map[string]func(*steeringCluster) string{
		"list":     func(c *steeringCluster) string { return c.urls(0, 1, 2, 3, 4, 5) },
		"balancer": func(*steeringCluster) string { return balancerURL },
	} {
		inBubble(t, name, func(t *testing.T) {
			c := newSteeringCluster(t, 6, zones(2))
			cl := c.client(urls(c))
			for range 60 {
				node, err := mpreg.Call[int](t.Context(), cl.With(mpreg.Prefer("zone=2")), "work", 0)
				if err != nil || node/2 != 2 {
					t.Fatalf("the call has run on node %d: %v", node, err)
				}
				testkit.Pass(5 * time.Second)
			}
			if cl.node()/2 != 2 {
				t.Errorf("the client is on node %d", cl.node())
			}
		})
	}
}

func TestMixedPreferencesDoNotMoveClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newSteeringCluster(t, 3, zones(1))
		cl := c.client(c.urls(0, 1, 2))
		for _, zone := range slices.Repeat([]string{"zone=1", "zone=2", "zone=1", "zone=0", "zone=1"}, 40) {
			_, err := cl.With(mpreg.Prefer(zone)).Call(t.Context(), "work", 0)
			testkit.Must(t, err)
			testkit.Pass(time.Second)
		}
		if cl.dialCount() != 1 {
			t.Errorf("%d dials", cl.dialCount())
		}
	})
}

func TestPreferenceIsResource(t *testing.T) {
	s, err := mpreg.NewServer(mpreg.Config{Prefer: []string{"zone=a", "region=eu", "gpu"}, Resources: []string{"region=us"}})
	testkit.Must(t, err)
	if got := s.Resources(); !slices.Equal(got, []string{"region=us", "zone=a"}) {
		t.Error(got)
	}
	testkit.Must(t, s.SetResources("data", "region=us"))
	if got := s.Resources(); !slices.Equal(got, []string{"data", "region=us", "zone=a"}) {
		t.Error(got)
	}
}
