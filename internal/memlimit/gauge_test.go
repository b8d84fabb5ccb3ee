package memlimit

import (
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/testkit"
)

// newTestGauge returns a gauge whose limit the test sets. Only the gauge starts garbage collections.
func newTestGauge(t *testing.T, initial int64) (*Gauge, *atomic.Int64) {
	percent := debug.SetGCPercent(1e6)
	t.Cleanup(func() { debug.SetGCPercent(percent) })
	runtime.GC()
	limit := new(atomic.Int64)
	limit.Store(initial)
	g := NewGauge(func() Allowance { return Allowance{Limit: limit.Load(), Available: limit.Load()} }, func() int64 { return 0 })
	t.Cleanup(g.Close)
	return g, limit
}

func TestNoLimitHasNoGauge(t *testing.T) {
	if g := NewGauge(func() Allowance { return Allowance{} }, nil); g != nil {
		t.Error("got a gauge, want nil")
	}
}

func TestReadSubtractsTheGrowthOfTheFootprint(t *testing.T) {
	g, _ := newTestGauge(t, 1<<40)
	if got := g.Read(0, 0).Free - g.Read(mib, 0).Free; got != mib {
		t.Errorf("got %d bytes less, want %d", got, mib)
	}
}

func TestGaugeFollowsAResize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, limit := newTestGauge(t, 1<<40)
		for _, step := range []struct{ found, want int64 }{{1 << 41, 1 << 41}, {0, 1 << 41}, {1 << 39, 1 << 39}} {
			limit.Store(step.found)
			testkit.Pass(refreshInterval)
			g.Measure()
			synctest.Wait()
			if got := g.Read(0, 1<<50).Limit; got != step.want {
				t.Errorf("after finding %d: got the limit %d, want %d", step.found, got, step.want)
			}
		}
	})
}

func TestRecountCollectsOnlyAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, _ := newTestGauge(t, 1<<40)
		collections := func() int64 {
			before := readRuntime().cycles
			g.Measure()
			g.Recount()
			g.Recount()
			synctest.Wait()
			return readRuntime().cycles - before
		}
		early := collections()
		testkit.Pass(recountInterval)
		if late, again := collections(), collections(); early != 0 || late != 1 || again != 0 {
			t.Errorf("got %d, %d and %d collections, want only one, after the pause", early, late, again)
		}
	})
}

var garbage []byte

func TestGaugeCollectsGarbageNearTheLimit(t *testing.T) {
	const room = 256 * mib
	runtime.GC()
	now := sample{runtimeStats: readRuntime()}
	g, _ := newTestGauge(t, now.inUse()+room)
	allocate := func(percent int) Reading {
		for range room / mib * percent / 100 {
			garbage = make([]byte, mib)
		}
		return g.Measure()
	}
	if r := allocate(40); r.Collection != nil || g.collection != nil {
		t.Fatal("got a collection with most of the room unused, want none")
	}
	r := allocate(50)
	if r.Collection == nil {
		t.Fatal("got no collection to wait for, want one")
	}
	<-r.Collection
	if r = g.Measure(); r.Collection != nil || r.Unused < room/2 {
		t.Errorf("got %d unused bytes after the collection, want about %d", r.Unused, room)
	}
}

func TestGaugeIgnoresPagesThatAreBrieflyUntouched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 1 << 40
		available := int64(limit)
		g := NewGauge(func() Allowance { return Allowance{Limit: limit, Available: available, latest: available} }, func() int64 { return 0 })
		defer g.Close()
		available = 2 * limit
		for _, want := range []int64{limit, 2 * limit} {
			testkit.Pass(refreshInterval)
			g.Measure()
			synctest.Wait()
			if got := g.Measure().Available; got != want {
				t.Errorf("got %d available bytes, want %d", got, want)
			}
		}
	})
}
