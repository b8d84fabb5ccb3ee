package loadtest_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/mpregtest"
)

// TestNoCallQueuesBesideFreeSlot maps over as many items as there are slots, which differ between the nodes.
func TestNoCallQueuesBesideFreeSlot(t *testing.T) {
	work := func(ctx context.Context, j job) (result, error) { return result{}, sleep(ctx, j.Work) }
	for _, workers := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			slots := []int{1, 1, 1, 2, 3}
			c := mpregtest.NewCluster(t, len(slots), quietNodes, mpregtest.Latency(time.Millisecond))
			for node, n := range slots {
				if !workers {
					c.Node(node).Server().MustRegister("f0", mpreg.Func(work, mpreg.MaxConcurrent(n)))
				}
				for range when(workers, n) {
					connectWorker(t, c, node, 1, 1, work)
					testkit.Pass(time.Second)
				}
			}
			c.WaitConverged()
			queued := 0
			for range 20 {
				r := mpreg.NewRequest()
				r.Add("f0", r.Add("echo", slices.Repeat([]job{{Work: time.Second}}, 8)).Each())
				start := time.Now()
				_, err := c.Node(0).Server().Client().Do(t.Context(), r)
				testkit.Must(t, err)
				queued += when(time.Since(start) >= 2*time.Second, 1)
			}
			if queued > 3 { // two simultaneous choices may take the same slot
				t.Errorf("workers %t: an item queued in %d of 20 maps, want about none", workers, queued)
			}
		})
	}
}

// TestOnlyHangsSelectStandby has a standby with one more loc on the last node.
func TestOnlyHangsSelectStandby(t *testing.T) {
	testkit.Large(t)
	for _, replicas := range []int{1, 2} {
		for _, prefer := range [][]string{nil, {"zone=a"}} {
			for _, input := range []string{"bad", "fatal", "hangs"} {
				if replicas > 1 && input == "hangs" {
					continue // what happens on all replicas is no evidence against any of them
				}
				t.Run(fmt.Sprint(replicas, prefer, input), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						if n := standbyCalls(t, replicas, prefer, input); (n > 0) != (input == "hangs") {
							t.Errorf("the standby ran %d calls, want some only if the others hang", n)
						}
					})
				})
			}
		}
	}
}

func standbyCalls(t *testing.T, replicas int, prefer []string, input string) int64 {
	var calls atomic.Int64
	c := mpregtest.NewCluster(t, replicas+2, quietNodes, mpregtest.Config(func(_ int, cfg *mpreg.Config) { cfg.Prefer = prefer }))
	for i := range replicas {
		c.Node(1+i).Server().MustRegister("f", func(ctx context.Context, input string) error {
			_ = sleep(ctx, 10*time.Millisecond+when(input == "hangs", forever))
			_ = panicIf(input == "fatal")
			return failIf(input == "bad")
		}, "small")
	}
	c.Node(replicas+1).Server().MustRegister("f", func(string) { calls.Add(1) }, "large", "gpu")
	c.WaitConverged()
	client := c.Node(0).Server().Client().With(mpreg.Timeout(time.Second))
	for _, input := range []string{"", input, "", input, ""} {
		for range 60 {
			_, _ = client.Call(t.Context(), "f", input)
		}
	}
	return calls.Load()
}

// TestStalledZoneAbsorbsNoBurst has too few hung calls to eject the preferred provider.
func TestStalledZoneAbsorbsNoBurst(t *testing.T) {
	for _, hung := range []int{1, 4} {
		synctest.Test(t, func(t *testing.T) {
			var hangs atomic.Bool
			var stuck atomic.Int64
			c := providers(t, 3, func(node int) any {
				return func(ctx context.Context) error {
					affected := node == 1 && hangs.Load()
					stuck.Add(when[int64](affected, 1))
					return sleep(ctx, 20*time.Millisecond+when(affected, time.Minute))
				}
			}, mpregtest.Config(func(i int, cfg *mpreg.Config) { cfg.Prefer = []string{fmt.Sprint("near=", i <= 1)} }))
			var calls sync.WaitGroup
			burst := func(n int, gap time.Duration) {
				for range n {
					calls.Go(func() { _, _ = c.Node(0).Server().Client().Call(t.Context(), "f") })
					testkit.Pass(gap)
				}
			}
			burst(40, 50*time.Millisecond)
			hangs.Store(true)
			burst(hung, time.Millisecond)
			testkit.Pass(5 * time.Second)
			burst(60, time.Millisecond)
			calls.Wait()
			if n := stuck.Load(); n > 16 {
				t.Errorf("after %d hung calls, %d are stuck, want at most 16", hung, n)
			}
		})
	}
}

func TestSlowInputSelectsNoStandby(t *testing.T) {
	testkit.Large(t)
	synctest.Test(t, func(t *testing.T) {
		var standby atomic.Int64
		c := mpregtest.NewCluster(t, 3, quietNodes)
		c.Node(1).Server().MustRegister("f", sleep, "small")
		c.Node(2).Server().MustRegister("f", func(time.Duration) { standby.Add(1) }, "large", "gpu")
		c.WaitConverged()
		client := c.Node(0).Server().Client().With(mpreg.Timeout(time.Second))
		var calls sync.WaitGroup
		for i := range 1000 {
			calls.Go(func() { _, _ = client.Call(t.Context(), "f", 20*time.Millisecond+when(i%5 > 0, forever)) })
			testkit.Pass(10 * time.Millisecond)
		}
		calls.Wait()
		if n := standby.Load(); n > 0 {
			t.Errorf("the standby ran %d calls, want none while the primary serves valid input", n)
		}
	})
}
