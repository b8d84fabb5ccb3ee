package admission_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
)

// startStreams starts n streams at once, and returns those that have begun.
func startStreams(ctx context.Context, c *admission.Controller, pacer *admission.StreamPacer, n int) chan *admission.StreamStart {
	started := make(chan *admission.StreamStart, n)
	for range n {
		go func() {
			if s, e := c.StartStream(ctx, pacer); e == nil {
				started <- s
			}
		}()
	}
	return started
}

func wantStarted(t *testing.T, when string, started chan *admission.StreamStart, want int) {
	t.Helper()
	synctest.Wait()
	if got := len(started); got != want {
		t.Fatalf("%s: %d streams are starting, want %d", when, got, want)
	}
}

func TestStreamsStartAsTheirFirstItemsArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, gauge := newLimitedController()
		gauge.critical = 80 << 20
		started := startStreams(t.Context(), c, new(admission.StreamPacer), 100)
		wantStarted(t, "before any item", started, 10)
		produce := func(size int64) {
			s := <-started
			s.Release(size)
		}
		produce(1 << 20)
		wantStarted(t, "after a large item", started, 10)
		produce(100)
		wantStarted(t, "after a small item", started, 98)
	})
}

func TestIdleStreamsDoNotHoldUpOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, gauge := newLimitedController()
		gauge.critical = 0
		var pacer admission.StreamPacer
		started := startStreams(t.Context(), c, &pacer, 1000)
		wantStarted(t, "without headroom", started, 1)
		wantStarted(t, "for another function", startStreams(t.Context(), c, new(admission.StreamPacer), 1), 1)

		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		if _, e := c.StartStream(canceled, &pacer); e == nil || e.Executed != rpcerr.ExecutedNo {
			t.Errorf("a canceled stream got %v, want an error that says that it has not run", e)
		}
		testkit.Pass(500 * time.Millisecond)
		wantStarted(t, "after no item has come", started, 1000)
		wantStarted(t, "in the next burst", startStreams(t.Context(), c, &pacer, 1000), 1000)
	})
}

func TestStreamsStartAtOnceWithoutAHardLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		started := startStreams(t.Context(), newController(1000, 1<<20), new(admission.StreamPacer), 1000)
		wantStarted(t, "at once", started, 1000)
	})
}

const pacerInterval = 100 * time.Millisecond

func TestUnreadItemsKeepStreamsPaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, gauge := newLimitedController()
		gauge.critical = 80 << 20
		started := startStreams(t.Context(), c, new(admission.StreamPacer), 1000)
		(<-started).Release(1 << 20)
		testkit.Pass(pacerInterval)
		wantStarted(t, "after an item that was read", started, 10+20)

		if err := c.HoldItem(30 << 20); err != nil {
			t.Fatal(err)
		}
		(<-started).Release(1 << 20)
		testkit.Pass(pacerInterval)
		wantStarted(t, "after a late item beside unread ones", started, 29+10)
	})
}

func TestPacingResumesAfterABurst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, gauge := newLimitedController()
		gauge.critical = 80 << 20
		var pacer admission.StreamPacer
		startStreams(t.Context(), c, &pacer, 1000)
		testkit.Pass(time.Second)
		(<-startStreams(t.Context(), c, &pacer, 1)).Release(1 << 20)
		testkit.Pass(pacerInterval)
		wantStarted(t, "after a prompt item", startStreams(t.Context(), c, &pacer, 1000), 10)
	})
}

func TestPacingKeepsUpWithSteadyLoad(t *testing.T) {
	for _, itemSize := range []int64{64 << 10, 1 << 20, 8 << 20} {
		synctest.Test(t, func(t *testing.T) {
			c, gauge := newLimitedController()
			gauge.critical = 0
			var pacer admission.StreamPacer
			var streams sync.WaitGroup
			var waiting atomic.Int64
			for range 600 {
				streams.Go(func() {
					waiting.Add(1)
					s := <-startStreams(t.Context(), c, &pacer, 1)
					waiting.Add(-1)
					testkit.Pass(20 * time.Millisecond)
					s.Release(itemSize)
				})
				testkit.Pass(5 * time.Millisecond)
			}
			synctest.Wait()
			if got := waiting.Load(); got > 0 {
				t.Errorf("with items of %d bytes, %d streams are waiting, want none", itemSize, got)
			}
			streams.Wait()
		})
	}
}

func TestSpreadOutStreamsWaitOnlyBesideUnreadItems(t *testing.T) {
	for _, group := range []int{1, 4, 10} {
		synctest.Test(t, func(t *testing.T) {
			c, gauge := newLimitedController()
			gauge.critical = 80 << 20
			var pacer admission.StreamPacer
			for range 50 / group {
				wantStarted(t, "under steady load", startStreams(t.Context(), c, &pacer, group), group)
				testkit.Pass(time.Duration(group) * time.Millisecond)
			}
			if err := c.HoldItem(30 << 20); err != nil {
				t.Fatal(err)
			}
			wantStarted(t, "beside unread items", startStreams(t.Context(), c, &pacer, group), 0)
		})
	}
}

func TestBufferedItemsHoldUpStreamsButArgumentsDoNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, gauge := newLimitedController()
		gauge.critical = 0
		var pacer admission.StreamPacer
		c.AddBytes(nil, 30<<20)
		for range 50 {
			wantStarted(t, "beside arguments", startStreams(t.Context(), c, &pacer, 1), 1)
			testkit.Pass(time.Millisecond)
		}
		c.AddItemBytes(nil, 30<<20)
		wantStarted(t, "beside buffered items", startStreams(t.Context(), c, &pacer, 1), 0)
	})
}

func TestStreamsWaitBrieflyUnlessItemsArrive(t *testing.T) {
	for _, timeout := range []time.Duration{120 * time.Millisecond, time.Second, 1100 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			c, gauge := newLimitedController()
			gauge.critical = 80 << 20
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			idle := startStreams(ctx, c, new(admission.StreamPacer), 100)
			busy := startStreams(ctx, c, new(admission.StreamPacer), 100)
			maxIdle := timeout / 20
			testkit.Pass(maxIdle / 2)
			(<-busy).Release(1 << 20)
			testkit.Pass(maxIdle / 2)
			wantStarted(t, "without items", idle, 100)
			wantStarted(t, "after a large item", busy, 10)
			testkit.Pass(maxIdle / 2)
			wantStarted(t, "after the items have stopped", busy, 99)
		})
	}
}

func TestStreamsStayPacedWhileItemsArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, gauge := newLimitedController()
		gauge.critical = 80 << 20
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		started := startStreams(ctx, c, new(admission.StreamPacer), 100)
		for range 10 {
			testkit.Pass(9 * time.Millisecond)
			(<-started).Release(1 << 20)
			wantStarted(t, "after a large item", started, 10)
		}
	})
}
