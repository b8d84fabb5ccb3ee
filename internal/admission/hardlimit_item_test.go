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

// A burst is a number of streams that are about to build an item.
type burst struct {
	size   atomic.Int64
	begun  chan func() // the result of each BeginItem that has returned
	waited atomic.Int64
}

// startBurst returns when each stream has begun its item or waits.
func startBurst(ctx context.Context, c *admission.Controller, streams int, size int64) *burst {
	b := &burst{begun: make(chan func(), streams)}
	b.size.Store(size)
	for range streams {
		go func() { b.begun <- c.BeginItem(ctx, b.size.Load, func() { b.waited.Add(1) }) }()
		synctest.Wait()
	}
	return b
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
				b := startBurst(t.Context(), c, streams, test.size)
				b.wantBegun(t, "at once", test.begun)
				if got, want := b.waited.Load(), int64(streams-test.begun); got != want {
					t.Errorf("%d streams have announced a wait, want %d", got, want)
				}
			})
		})
	}
}

func TestItemsWithoutAHardLimitDoNotCount(t *testing.T) {
	if end := newController(10, mib).BeginItem(t.Context(), func() int64 { return itemSize }, nil); end != nil {
		t.Error("the item counts, want it to cost nothing")
	}
}

func TestWaitingItemsResume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, gauge := newLoadedController(t, 0, admission.ExplicitSettings{})
		gauge.setFree(0)
		b := startBurst(t.Context(), c, 20, itemSize)
		first := <-b.begun
		first()
		b.wantBegun(t, "after one of two has ended", 2)
		testkit.Pass(25 * time.Millisecond)
		b.wantBegun(t, "after two have been slow", 4)
		slow := <-b.begun
		slow()
		b.wantBegun(t, "after one that no longer counts has ended", 3)

		gauge.setFree(hardLimit)
		late := startBurst(t.Context(), c, 1, itemSize)
		late.wantBegun(t, "behind waiting streams", 0)
		small := startBurst(t.Context(), c, 1, 1<<10)
		small.wantBegun(t, "with a small item", 1)
		testkit.Pass(25 * time.Millisecond)
		b.wantBegun(t, "with room for all", 18)
		late.wantBegun(t, "with room for all", 1)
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
		event func(b *burst, resumeCopy, cancel func())
		begun int
	}{
		"until the copy resumes":  {func(_ *burst, resumeCopy, _ func()) { resumeCopy() }, 2},
		"until they are canceled": {func(_ *burst, _, cancel func()) { cancel() }, 10},
		"until one has timed out": {func(*burst, func(), func()) { testkit.Pass(5 * time.Second) }, 1},
		"until they seem to be small": {func(b *burst, _, _ func()) {
			b.size.Store(0)
			testkit.Pass(5 * time.Second)
		}, 10},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, gauge := newLoadedController(t, 0, admission.ExplicitSettings{})
				resumeCopy := sync.OnceFunc(blockCopy(t, c, gauge))
				defer resumeCopy()
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				b := startBurst(ctx, c, 10, itemSize)
				testkit.Pass(time.Second)
				b.wantBegun(t, "beside a waiting copy", 0)
				test.event(b, resumeCopy, cancel)
				b.wantBegun(t, "afterwards", test.begun)
			})
		})
	}
}

func TestCanceledItemLeavesTheLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, gauge := newLoadedController(t, 0, admission.ExplicitSettings{})
		defer blockCopy(t, c, gauge)()
		first := startBurst(t.Context(), c, 1, itemSize)
		ctx, cancel := context.WithCancel(t.Context())
		second := startBurst(ctx, c, 1, itemSize)
		second.wantBegun(t, "behind another stream", 0)
		cancel()
		second.wantBegun(t, "after their cancellation", 1)
		first.wantBegun(t, "after the cancellation of another stream", 0)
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
