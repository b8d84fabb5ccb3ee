package admission_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/memlimit"
	"github.com/mpreg/mpreg/internal/testkit"
)

// itemSize takes 12 MiB with its copy, so one item is negligible and two are not.
const itemSize = 6 * mib

// A burst is a number of streams of one function that are about to build an item.
type burst struct {
	controller *admission.Controller
	queue      *admission.ItemQueue
	size       atomic.Int64
	begun      chan func(yielded bool) // the result of each BeginItem that has succeeded
	failed     atomic.Int64
}

// startBurst returns when each stream has begun its item or waits.
func startBurst(ctx context.Context, c *admission.Controller, streams int, size int64) *burst {
	b := &burst{controller: c, queue: admission.NewItemQueue(), begun: make(chan func(bool), 100)}
	b.size.Store(size)
	b.add(ctx, streams)
	return b
}

func (b *burst) add(ctx context.Context, streams int) {
	for range streams {
		go func() {
			end, err := b.controller.BeginItem(ctx, b.queue, b.size.Load)
			if err != nil {
				b.failed.Add(1)
				return
			}
			b.begun <- end
		}()
		synctest.Wait()
	}
}

// end ends the oldest item that has begun.
func (b *burst) end(yielded bool) {
	end := <-b.begun
	end(yielded)
}

func (b *burst) wantBegun(t *testing.T, when string, want int) {
	t.Helper()
	synctest.Wait()
	if got := len(b.begun); got != want {
		t.Errorf("%s, %d items have begun, want %d", when, got, want)
	}
}

func TestItemsWaitOnlyIfTheyMayNotFit(t *testing.T) {
	const streams = 10
	for name, test := range map[string]struct {
		size, unusedMiB int64
		explicit        bool
		begun           int
	}{
		"room for all":        {size: itemSize, unusedMiB: 157, begun: streams},
		"room for some":       {size: itemSize, unusedMiB: 77, begun: 5}, // four, the fifth, and a margin of 16 MiB
		"only garbage":        {size: itemSize, begun: 2},
		"a huge item":         {size: hardLimit, begun: 1},
		"small items":         {size: 1 << 10, begun: streams},
		"an explicit setting": {size: itemSize, explicit: true, begun: streams},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, gauge := newLoadedController(t, 0, admission.ExplicitSettings{MaxInFlightBytes: test.explicit})
				gauge.set(hardLimit, test.unusedMiB*mib, nil)
				startBurst(t.Context(), c, streams, test.size).wantBegun(t, "at once", test.begun)
			})
		})
	}
}

func TestItemsWithoutAHardLimitDoNotCount(t *testing.T) {
	end, err := newController(10, mib).BeginItem(t.Context(), admission.NewItemQueue(), func() int64 { return itemSize })
	if end != nil || err != nil {
		t.Errorf("the item counts or fails with %v, want it to cost nothing", err)
	}
}

func TestWaitingItemsResume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, gauge := newLoadedController(t, 0, admission.ExplicitSettings{})
		gauge.setFree(0)
		b := startBurst(t.Context(), c, 20, itemSize)
		b.end(true)
		b.wantBegun(t, "after one of two has ended", 2)
		testkit.Pass(25 * time.Millisecond)
		b.wantBegun(t, "after two have been slow", 4)
		b.end(true)
		b.wantBegun(t, "after one that no longer counts has ended", 3)

		gauge.setFree(hardLimit)
		b.add(t.Context(), 1)
		b.wantBegun(t, "after another has arrived behind the waiting ones", 3)
		testkit.Pass(25 * time.Millisecond)
		b.wantBegun(t, "with room for all", 19)
	})
}

func TestFunctionsShareTheRoomButNotTheLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, gauge := newLoadedController(t, 0, admission.ExplicitSettings{})
		gauge.setFree(77 * mib)
		startBurst(t.Context(), c, 10, itemSize).wantBegun(t, "for the first function", 5)
		startBurst(t.Context(), c, 10, itemSize).wantBegun(t, "for the second function", 2)
	})
}

func TestStreamsOfASlowFunctionDoNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, gauge := newLoadedController(t, 0, admission.ExplicitSettings{})
		gauge.setFree(0)
		b := startBurst(t.Context(), c, 40, itemSize)
		testkit.Pass(99 * time.Millisecond)
		b.wantBegun(t, "while the runtime may have suspended the function", 8)
		testkit.Pass(time.Millisecond)
		b.wantBegun(t, "once the function is known to be slow", 40)
		testkit.Pass(time.Second)

		for _, yielded := range []bool{false, true} {
			b.begun = make(chan func(bool), 100)
			b.add(t.Context(), 1)
			b.end(yielded)
			b.add(t.Context(), 10)
			if yielded {
				b.wantBegun(t, "after a quick item", 2)
			} else {
				b.wantBegun(t, "after a stream has ended without an item", 10)
				testkit.Pass(time.Second)
			}
		}
	})
}

func TestItemWaitsForOneCollection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, gauge := newLoadedController(t, 0, admission.ExplicitSettings{})
		first, second := make(chan struct{}), make(chan struct{})
		gauge.set(hardLimit, 0, first)
		b := startBurst(t.Context(), c, 2, itemSize)
		b.wantBegun(t, "during a collection", 0)
		gauge.set(hardLimit, 0, second)
		close(first)
		b.wantBegun(t, "when the next collection is due at once", 1)
		close(second)
		b.wantBegun(t, "after that one", 2)
	})
}

// blockCopy starts a copy that waits until resume is called. All other memory is garbage, but no further collection is due.
func blockCopy(t *testing.T, c *admission.Controller, gauge *fixedGauge) (resume func()) {
	collection := make(chan struct{})
	gauge.set(hardLimit, 0, collection)
	go func() {
		if err := c.BeginCopy(result(21*mib), func() {}); err != nil {
			t.Error(err)
		}
	}()
	synctest.Wait()
	gauge.set(hardLimit, 0, nil)
	return func() { close(collection) }
}

func TestItemsWaitWhileFinishedValuesPileUp(t *testing.T) {
	for name, test := range map[string]struct {
		event func(b *burst, resumeCopy func())
		begun int
	}{
		"until the copy resumes":  {func(_ *burst, resumeCopy func()) { resumeCopy() }, 2},
		"until one has timed out": {func(*burst, func()) { testkit.Pass(5 * time.Second) }, 1},
		"until they seem to be small": {func(b *burst, _ func()) {
			b.size.Store(0)
			testkit.Pass(5 * time.Second)
		}, 10},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, gauge := newLoadedController(t, 0, admission.ExplicitSettings{})
				resumeCopy := sync.OnceFunc(blockCopy(t, c, gauge))
				defer resumeCopy()
				b := startBurst(t.Context(), c, 10, itemSize)
				testkit.Pass(time.Second)
				b.wantBegun(t, "beside a waiting copy", 0)
				test.event(b, resumeCopy)
				b.wantBegun(t, "afterwards", test.begun)
			})
		})
	}
}

func TestCanceledItemLeavesTheLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, gauge := newLoadedController(t, 0, admission.ExplicitSettings{})
		defer blockCopy(t, c, gauge)()
		first, cancelFirst := context.WithCancel(t.Context())
		second, cancelSecond := context.WithCancel(t.Context())
		b := startBurst(first, c, 1, itemSize)
		b.add(second, 1)
		for i, cancel := range []func(){cancelSecond, cancelFirst} {
			cancel()
			b.wantBegun(t, "after a cancellation", 0)
			if got := b.failed.Load(); got != int64(i+1) {
				t.Errorf("after %d cancellations, %d streams have failed", i+1, got)
			}
		}
	})
}

func TestRejectedCopyDoesNotHoldUpItems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 24 * mib
		c, gauge := newLoadedController(t, 36*mib, admission.ExplicitSettings{})
		gauge.setFree(77 * mib)
		testkit.Must(t, c.BeginCopy(result(size), nil))
		err := c.BeginCopy(result(size), func() {
			gauge.setFree(0)
			c.EndCopy(size)
		})
		if err == nil {
			t.Fatal("got no error for a copy without room, want one")
		}
		startBurst(t.Context(), c, 3, itemSize).wantBegun(t, "after the rejection", 2)
	})
}

// A samplingGauge is in the middle of a sample, so only ReadBlocking returns the current reading.
type samplingGauge struct{ *fixedGauge }

func (g samplingGauge) ReadBlocking(int64, int64) memlimit.Reading { return g.fixedGauge.Measure() }
func (g samplingGauge) Measure() memlimit.Reading                  { return g.Read(0, 0) }

func TestItemsDoNotBeginOnAnOldReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, gauge := newLoadedController(t, 0, admission.ExplicitSettings{})
		c.SetHardLimit(samplingGauge{gauge}, admission.ExplicitSettings{})
		gauge.current.Unused = 0
		startBurst(t.Context(), c, 10, itemSize).wantBegun(t, "after garbage has filled the memory", 2)
	})
}
