package clustertest_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// The tests of this file do something more often than a limit allows at one time. They fail if what the limit counts is
// not released.

func TestLeasedInputsReleaseSlotAndMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, mpregtest.Config(func(_ int, cfg *mpreg.Config) {
			cfg.KeepBytes = 100
			cfg.LeaseMemoryBytes = 1 // so that inputs are not cached, and count against MaxInFlightBytes
			cfg.MaxInFlightBytes = 256 << 10
		}))
		c.Node(1).Server().MustRegister("make", func() string { return strings.Repeat("x", 32<<10) })
		c.Node(2).Server().MustRegister("measure", mpreg.Func(func(s string) int { return len(s) }, mpreg.MaxConcurrent(1)))
		c.WaitConverged()
		client := c.Node(0).Client(mpreg.Timeout(time.Minute))
		r := mpreg.NewRequest()
		r.Add("measure", r.Add("make"))
		for i := range 12 {
			if _, err := client.Do(t.Context(), r); err != nil {
				t.Fatalf("graph %d: got %v, want success with what the earlier graphs have released", i, err)
			}
		}
	})
}

func TestLostInputReleasesSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 3, mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.KeepBytes = 100 }))
		c.Node(1).Server().MustRegister("make", func() string { return strings.Repeat("x", 1000) })
		c.Node(2).Server().MustRegister("use", mpreg.Func(func(string) { testkit.Pass(time.Second) }, mpreg.MaxConcurrent(1)))
		c.WaitConverged()
		client := c.Node(0).Client(mpreg.Timeout(time.Minute))
		testkit.Later(func() (mpreg.Value, error) { return client.Call(t.Context(), "use", "") })
		synctest.Wait()
		time.AfterFunc(10*time.Millisecond, c.Node(1).Kill) // while the graph waits for the slot
		r := mpreg.NewRequest()
		r.Add("use", r.Add("make"))
		_, err := client.Do(t.Context(), r)
		testkit.WantError(t, "graph whose input was lost", err, mpreg.Unavailable, nil)
		if _, err := client.Call(t.Context(), "use", ""); err != nil {
			t.Errorf("the next call: got %v, want success in the slot that the graph has released", err)
		}
	})
}

func TestLateResultIsNotHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2, mpregtest.Latency(100*time.Millisecond),
			mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.KeepBytes = 100 }))
		provider := c.Node(1).Server()
		provider.MustRegister("make", func(d time.Duration) string {
			testkit.Pass(d)
			return strings.Repeat("x", 1000)
		})
		c.WaitConverged()
		for name, duration := range map[string]time.Duration{"in transit": 0, "still computed": time.Second} {
			ctx, cancel := context.WithCancel(t.Context())
			time.AfterFunc(150*time.Millisecond, cancel)
			r := mpreg.NewRequest()
			r.Add("echo", r.Add("make", duration))
			_, err := c.Node(0).Server().Client().Do(ctx, r)
			testkit.WantError(t, "canceled graph", err, mpreg.Canceled, nil)
			testkit.Pass(2 * time.Second)
			if got := provider.Status().Leases; got.Count != 0 {
				t.Errorf("a result that was %s at the cancellation is held (%+v), want it released", name, got)
			}
		}
	})
}

func TestLargeCatalogsKeepSpreading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2)
		for version := range 18 { // more than the large messages that may wait for a link
			locs := make([]string, 400)
			for i := range locs {
				locs[i] = fmt.Sprintf("%d-%0200d", version, i)
			}
			c.Node(1).Server().MustRegister("f", func() {}, locs...)
			testkit.Pass(2 * time.Second)
			if _, err := c.Node(0).Server().Client().With(mpreg.At(locs[0])).Call(t.Context(), "f"); err != nil {
				t.Fatalf("version %d of the catalog: got %.100v, want the other node to know it", version, err)
			}
		}
	})
}

func TestLimitPerLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2, mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.MaxInFlightPerLink = 1 }))
		c.Node(1).Server().MustRegister("wait", testkit.Pass)
		c.WaitConverged()
		var clients sync.WaitGroup
		for range 3 { // their calls share the link between the nodes, which has no such limit
			client := c.Node(0).Client()
			clients.Go(func() {
				for i := range 3 {
					for _, err := range client.Stream(t.Context(), "wait", time.Second) {
						if err != nil {
							t.Errorf("stream %d: got %v, want success, because the client's earlier streams have ended", i, err)
						}
					}
				}
			})
		}
		clients.Wait()
	})
}

func TestLosingHedgeReleasesItsResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := mpregtest.NewCluster(t, 2, mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.KeepBytes = 100 }))
		for i, duration := range []time.Duration{time.Second, 100 * time.Millisecond} {
			c.Node(i).Server().MustRegister("make", mpreg.Func(func() string {
				testkit.Pass(duration)
				return strings.Repeat("x", 1000)
			}, mpreg.Idempotent()))
		}
		c.WaitConverged()
		r := mpreg.NewRequest()
		r.Add("echo", r.Add("make"))
		_, err := c.Node(0).Client(mpreg.Hedge(time.Millisecond)).Do(t.Context(), r)
		testkit.Must(t, err)
		testkit.Pass(2 * time.Second)
		for _, n := range c.Nodes() {
			if got := n.Server().Status(); got.Leases.Count != 0 || got.InFlight != 0 {
				t.Errorf("%s holds %d results and %d requests, want none", n.Name(), got.Leases.Count, got.InFlight)
			}
		}
	})
}
