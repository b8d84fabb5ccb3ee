package clustertest_test

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

func lostShards(s *mpreg.Server) (locs []string) {
	for _, a := range s.Activity() {
		for _, shard := range a.Shards {
			if shard.Lost != "" {
				locs = append(locs, shard.Locs...)
			}
		}
	}
	return locs
}

// withResources starts nodes that provide f. Each has a shard as a resource, and gets a new host with each start.
func withResources(t *testing.T, n int, register func(start int, s *mpreg.Server)) *mpregtest.Cluster {
	starts := 0
	return mpregtest.NewCluster(t, n, quietNodes(),
		mpregtest.Config(func(i int, cfg *mpreg.Config) {
			starts++
			cfg.Name = fmt.Sprint("pod-", starts)
			cfg.Resources = []string{fmt.Sprint("shard=", i), fmt.Sprint("host=", starts)}
		}),
		mpregtest.Setup(func(_ int, s *mpreg.Server) error {
			register(starts, s)
			return s.Register("f", func() {})
		}))
}

func TestReplacedHostIsNoLostShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := withResources(t, 3, func(int, *mpreg.Server) {})
		observer := c.Node(0).Server()
		want := func(when string, locs ...string) {
			t.Helper()
			testkit.Pass(5 * time.Second)
			if got := lostShards(observer); !slices.Equal(got, locs) {
				t.Errorf("%s: the lost shards are %q, want %q", when, got, locs)
			}
		}
		want("at the start")
		testkit.Must(t, c.Node(1).Stop())
		want("without a replacement", "host=2", "shard=1")
		c.Node(1).Restart()
		want("after a deployment")
		c.Node(2).Kill()
		want("after a crash", "host=3", "shard=2")
		c.Node(2).Restart()
		want("after its restart")
		if _, err := observer.Client().With(mpreg.At("host=2")).Call(t.Context(), "f"); !errors.Is(err, mpreg.Unavailable) {
			t.Errorf("a call of a replaced host: %v", err)
		}
		want("after a call has missed it", "host=2")
	})
}

func TestNewShardReplacesNoLostShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := withResources(t, 3, func(int, *mpreg.Server) {})
		testkit.Pass(5 * time.Second)
		c.Node(1).Kill()
		testkit.Pass(5 * time.Second)
		testkit.Must(t, c.Node(2).Server().SetResources("host=3", "shard=2", "shard=3"))
		testkit.Pass(5 * time.Second)
		if got := lostShards(c.Node(0).Server()); !slices.Contains(got, "shard=1") {
			t.Errorf("the lost shards are %q, want shard=1 among them", got)
		}
	})
}

func TestForgottenFunctionIsStillAnOutage(t *testing.T) {
	testkit.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		c := withResources(t, 3, func(start int, s *mpreg.Server) { s.MustRegister(fmt.Sprint("v", start), func() {}, "eu") })
		c.Node(1).Kill()
		for i := range 510 { // with f and v3, these are the latest outages
			c.Node(2).Server().MustRegister(fmt.Sprint("later", i), func() {})
		}
		testkit.Pass(time.Minute)
		c.Node(2).Kill()
		testkit.Pass(13 * time.Hour)
		for _, call := range []struct {
			function string
			locs     []string
			outage   bool
		}{
			{"v2", nil, true}, {"v2", []string{"eu", "shard=1"}, true}, {"f", []string{"shard=1"}, true},
			{"v3", nil, true}, {"v4", nil, false}, {"v2", []string{"us"}, false}, {"f", []string{"shard=3"}, false},
		} {
			_, err := c.Node(0).Server().Client().With(mpreg.At(call.locs...)).Call(t.Context(), call.function)
			if e, ok := errors.AsType[*mpreg.Error](err); !ok || (e.Details["lost"] == true) != call.outage {
				t.Errorf("%+v: got %v", call, err)
			}
		}
		isLost := func(a mpreg.Activity) bool { return a.Name == "v3" && a.Lost == "died" }
		if got := c.Node(0).Server().Activity(); !slices.ContainsFunc(got, isLost) {
			t.Errorf("a recent outage is not listed as one: %+v", got)
		}
	})
}

func TestHeapReturnsAfterRestarts(t *testing.T) {
	testkit.Large(t)
	const functions = 80 // so that 24,000 names retire
	heap := func() float64 {
		runtime.GC()
		runtime.GC() // the second empties the pools
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc) / (1 << 20)
	}
	synctest.Test(t, func(t *testing.T) {
		c := withResources(t, 3, func(start int, s *mpreg.Server) {
			for i := range functions {
				s.MustRegister(fmt.Sprintf("shop.v%d.Orders/Get%d", start, i), func() {})
			}
		})
		restart := func() {
			testkit.Must(t, c.Node(2).Stop())
			c.Node(2).Restart()
			testkit.Pass(3 * time.Second)
			for _, f := range c.Node(2).Server().Functions() {
				_, err := c.Node(0).Server().Client().Call(t.Context(), f.Name)
				testkit.Must(t, err)
			}
		}
		restart()
		before := heap()
		for range 300 {
			restart()
		}
		peak := heap()
		testkit.Pass(24 * time.Hour)
		after := heap()
		t.Logf("heap: %.2f MiB at the start, %.2f after the restarts, %.2f a day later", before, peak, after)
		if after > before+5 { // of about 85; the latest outages remain, and so do the buffers that large catalogs have grown
			t.Error("the heap has grown by more than 5 MiB")
		}
	})
}
