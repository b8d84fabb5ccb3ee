package admission_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/memlimit"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
)

const (
	mib       = 1 << 20
	hardLimit = 640 * mib // so 20 MiB are negligible, and the margin is at most 128 MiB
)

// A fixedGauge has the reading that a test sets.
type fixedGauge struct {
	mu             sync.Mutex
	current, stale memlimit.Reading // Read returns stale
	recounts       atomic.Int64
}

func (g *fixedGauge) Read(int64, int64) memlimit.Reading {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.stale
}

func (g *fixedGauge) Measure() memlimit.Reading {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.current
}

func (g *fixedGauge) Recount() { g.recounts.Add(1) }

func (g *fixedGauge) set(free, unused int64, collection <-chan struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.current = memlimit.Reading{Limit: hardLimit, Available: hardLimit, Free: free, Unused: unused, Collection: collection}
	g.stale = g.current
}

func (g *fixedGauge) setFree(free int64) { g.set(free, free, nil) }

// newLoadedController returns a controller whose two requests hold so many bytes. Its margin is two thirds of them.
func newLoadedController(t *testing.T, bytes int, explicit admission.ExplicitSettings) (*admission.Controller, *fixedGauge) {
	c, g := newController(10_000, 1<<30), new(fixedGauge)
	g.setFree(hardLimit)
	c.SetHardLimit(g, explicit)
	admit(t, c, admission.External, nil, bytes/2)
	admit(t, c, admission.External, nil, bytes/2)
	return c, g
}

// asError keeps a nil pointer from becoming an error.
func asError(e *rpcerr.Error) error {
	if e == nil {
		return nil
	}
	return e
}

func result(size int64) admission.Value {
	return admission.Value{Size: size, Executed: rpcerr.ExecutedYes}
}

func tryRequest(c *admission.Controller, quota *admission.Quota, size int) error {
	ticket, e := c.Admit(admission.External, quota, size)
	if e == nil {
		ticket.Finish()
	}
	return asError(e)
}

func TestWorkNeedsItsSizeAndAMargin(t *testing.T) {
	request := func(size int) func(*admission.Controller) error {
		return func(c *admission.Controller) error { return tryRequest(c, c.NewQuota(), size) }
	}
	for name, test := range map[string]struct {
		load     int
		try      func(*admission.Controller) error
		needsMiB int64 // and a little more
		executed rpcerr.Executed
	}{
		"a large request":    {60 * mib, request(5 * mib), 45, rpcerr.ExecutedNo},
		"the largest margin": {400 * mib, request(5 * mib), 133, rpcerr.ExecutedNo},
		"a light client":     {60 * mib, request(100), 30, rpcerr.ExecutedNo},
		"a small request of a heavy client": {60 * mib, func(c *admission.Controller) error {
			quota := c.NewQuota()
			c.AddBytes(quota, 3*mib)
			return tryRequest(c, quota, 100)
		}, 42, rpcerr.ExecutedNo},
		"an upload beside another": {57 * mib, func(c *admission.Controller) error {
			c.AddBuffered(nil, 3*mib)
			return c.NewUpload(nil).Grow(2 * mib)
		}, 45, rpcerr.ExecutedNo},
		"a connection": {0, func(c *admission.Controller) error { return asError(c.CheckLink(960)) }, 10, rpcerr.ExecutedNo},
		"an input":     {60 * mib, func(c *admission.Controller) error { return c.ReserveBytes(5 * mib) }, 35, rpcerr.ExecutedNo},
		"a result":     {60 * mib, func(c *admission.Controller) error { return c.CheckValue(result(5 * mib)) }, 35, rpcerr.ExecutedYes},
		"a result in a graph": {60 * mib, func(c *admission.Controller) error {
			return c.CheckValue(admission.Value{Size: 5 * mib, Executed: rpcerr.ExecutedYes, InGraph: true})
		}, 15, rpcerr.ExecutedYes},
		"a copy beside another": {54 * mib, func(c *admission.Controller) error {
			_ = c.BeginCopy(result(6*mib), nil)
			return c.BeginCopy(result(6*mib), nil)
		}, 36, rpcerr.ExecutedYes},
		"a backlog": {60 * mib, func(c *admission.Controller) error { return c.WindowBudget(nil).CheckBacklog(100) }, 30, rpcerr.ExecutedYes},
		"a download that grows": {54 * mib, func(c *admission.Controller) error {
			download, _ := c.NewDownload()
			_ = download.Grow(6 * mib)
			return download.Grow(6 * mib)
		}, 36, rpcerr.ExecutedYes},
	} {
		t.Run(name, func(t *testing.T) {
			c, gauge := newLoadedController(t, test.load, admission.ExplicitSettings{})
			gauge.setFree((test.needsMiB + 1) * mib)
			testkit.Must(t, test.try(c))

			c, gauge = newLoadedController(t, test.load, admission.ExplicitSettings{})
			gauge.setFree(test.needsMiB * mib)
			err := test.try(c)
			testkit.WantError(t, "with less memory", err, rpcerr.ResourceExhausted, test.executed)
			if !rpcerr.From(err).LacksMemory() || gauge.recounts.Load() != 1 {
				t.Errorf("got %v and %d recounts, want the reason memory and one recount", err, gauge.recounts.Load())
			}
		})
	}
}

func TestAFullProcessStillServesSomeWork(t *testing.T) {
	c, gauge := newLoadedController(t, 9*mib, admission.ExplicitSettings{})
	gauge.setFree(-mib)
	testkit.Must(t, tryRequest(c, nil, mib)) // the load is negligible
	c.AddBytes(nil, 2*mib)
	wantLimit(t, rpcerr.From(tryRequest(c, nil, 100)), "in_flight_bytes")
	testkit.Must(t, c.CheckValue(result(1000)))
	for _, kind := range []admission.RequestKind{admission.Nested, admission.Fetch, admission.Monitoring} {
		admit(t, c, kind, nil, 100)
	}

	alone := newController(10, 1<<30)
	alone.SetHardLimit(gauge, admission.ExplicitSettings{})
	upload := alone.NewUpload(nil)
	testkit.Must(t, upload.Grow(30*mib))
	testkit.Must(t, upload.Grow(30*mib))
	upload.Release()
	admit(t, alone, admission.External, nil, 60*mib)
	testkit.Must(t, alone.CheckValue(result(60*mib)))
}

func TestRejectionsNameWhatHasFilledTheMemory(t *testing.T) {
	for limit, test := range map[string]struct{ requests, size, wantMax int }{
		"in_flight":       {1000, 100, 1000},
		"in_flight_bytes": {30, mib, 30 * mib},
	} {
		c, gauge := newController(10_000, 1<<30), new(fixedGauge)
		gauge.setFree(hardLimit)
		c.SetHardLimit(gauge, admission.ExplicitSettings{})
		for range test.requests {
			admit(t, c, admission.External, nil, test.size)
		}
		gauge.setFree(0)
		e := rpcerr.From(tryRequest(c, nil, 100))
		wantLimit(t, e, limit)
		if got := e.Details["max"]; fmt.Sprint(got) != fmt.Sprint(test.wantMax) {
			t.Errorf("%s: got a maximum of %v, want %d", limit, got, test.wantMax)
		}
	}
}

func TestAnOldReadingRejectsNothing(t *testing.T) {
	c, gauge := newLoadedController(t, 60*mib, admission.ExplicitSettings{})
	gauge.stale.Free = 0
	testkit.Must(t, tryRequest(c, nil, mib))
}

func TestUnreadResultsCountOnce(t *testing.T) {
	c, _ := newLoadedController(t, 0, admission.ExplicitSettings{})
	before, quota := c.Footprint(), c.NewQuota()
	c.AddBytes(quota, 5*mib)
	c.AddUnread(quota, 2*mib)
	c.AddUncharged(mib)
	if got := c.Footprint() - before; got != 10*mib {
		t.Errorf("the footprint grew by %d bytes, want 10 MiB", got)
	}
}

func TestOptionalMemoryLeavesAsMuchFree(t *testing.T) {
	c, gauge := newLoadedController(t, 30*mib, admission.ExplicitSettings{})
	for free, want := range map[int64]bool{50 * mib: false, 61 * mib: true} {
		gauge.setFree(free)
		if got := c.MayKeepLeases(30 * mib); got != want {
			t.Errorf("with %d free bytes, leases stay in memory: %v, want %v", free, got, want)
		}
		if got := c.TryAddOptional(nil, 1); got != want {
			t.Errorf("with %d free bytes, a window grows: %v, want %v", free, got, want)
		}
	}
}

func TestSocketsMayHoldANegligiblePartOfTheLimit(t *testing.T) {
	c, g := newLoadedController(t, mib, admission.ExplicitSettings{})
	g.stale.Sockets = true
	if got, ok := c.SocketAllowance(); got != 20*mib || !ok {
		t.Errorf("got %d bytes, %v, want 20 MiB", got, ok)
	}
	if _, ok := newController(1, 1).SocketAllowance(); ok {
		t.Error("got an allowance without a limit")
	}
}

func TestExplicitSettingsStayInForce(t *testing.T) {
	manyRequests := func(c *admission.Controller) bool {
		for range 1000 {
			if _, e := c.Admit(admission.External, nil, 0); e != nil {
				return false
			}
		}
		return true
	}
	manyBytes := func(c *admission.Controller) bool {
		c.AddBytes(nil, 60*mib)
		return tryRequest(c, nil, mib) == nil && c.CheckValue(result(mib)) == nil && c.TryAddOptional(nil, mib)
	}
	tries := map[admission.ExplicitSettings]func(*admission.Controller) bool{
		{MaxInFlight: true}:      manyRequests,
		{MaxInFlightBytes: true}: manyBytes,
		{MaxLinks: true}:         func(c *admission.Controller) bool { return c.CheckLink(5000) == nil },
		{LeaseMemoryBytes: true}: func(c *admission.Controller) bool { return c.MayKeepLeases(60 * mib) },
	}
	for explicit := range tries {
		for governedBy, try := range tries {
			c, gauge := newLoadedController(t, 0, explicit)
			gauge.setFree(0)
			if got, want := try(c), explicit == governedBy; got != want {
				t.Errorf("with %+v, the work that %+v governs is allowed: %v, want %v", explicit, governedBy, got, want)
			}
		}
	}
}

func TestExplicitBytesAreNotRejectedForGarbage(t *testing.T) {
	c, gauge := newLoadedController(t, 0, admission.ExplicitSettings{MaxInFlightBytes: true})
	collection := make(chan struct{})
	gauge.set(0, 0, collection)
	testkit.Must(t, tryRequest(c, nil, mib))
	testkit.Must(t, c.BeginCopy(result(mib), func() { close(collection) }))
	select {
	case <-collection:
	default:
		t.Error("a large copy has not waited for the collection")
	}
}

func TestOnlyLargeCopiesWaitForACollection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, gauge := newLoadedController(t, 0, admission.ExplicitSettings{})
		collection := make(chan struct{})
		gauge.set(200*mib, 40*mib, collection)
		testkit.Must(t, tryRequest(c, nil, mib))
		gauge.set(200*mib, 10*mib, collection)
		wantLimit(t, rpcerr.From(tryRequest(c, nil, mib)), "in_flight_bytes")
		testkit.Must(t, tryRequest(c, nil, 100))
		testkit.Must(t, c.BeginCopy(result(100), nil))

		var announced, ended atomic.Bool
		go func() { ended.Store(c.BeginCopy(result(mib), func() { announced.Store(true) }) == nil) }()
		synctest.Wait()
		if !announced.Load() || ended.Load() || c.Footprint() < mib {
			t.Error("want a large copy to announce its wait, to wait, and to count meanwhile")
		}
		close(collection)
		synctest.Wait()
		c.EndCopy(mib)
		if !ended.Load() || c.Footprint() >= mib {
			t.Error("want the copy to go on after the collection, and not to count after its end")
		}
	})
}

// reserve returns the reservation of a call whose function has had results of 2 MiB.
func reserve(t *testing.T, c *admission.Controller, quota *admission.Quota) *admission.Reservation {
	payer := admission.Payer{Quota: quota}
	c.LearnResult(payer, admission.Result{Function: "f", Size: 2 * mib, Elapsed: time.Hour})
	r, ready := c.ReserveResult(payer, "f")
	if !ready {
		t.Fatal("the call waits for the budget for results, want it to be ready")
	}
	t.Cleanup(r.Release)
	return r
}

func TestNoCallWaitsForAResultThatDoesNotExist(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, gauge := newLoadedController(t, 30*mib, admission.ExplicitSettings{})
		gauge.setFree(21 * mib)
		quota := c.NewQuota()
		c.AddUnread(quota, 1)
		for i := range 50 {
			if !reserve(t, c, quota).HasRoom() {
				t.Fatalf("call %d must wait, want none to", i)
			}
		}
	})
}

func TestCallsWaitOnlyForMemoryThatWillBeFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, gauge := newLoadedController(t, 30*mib, admission.ExplicitSettings{})
		slowReader := c.NewQuota()
		c.AddUnread(slowReader, mib)
		slow, other := reserve(t, c, slowReader), reserve(t, c, c.NewQuota())
		first, _ := c.ReserveResult(admission.Payer{Quota: slowReader}, "new function")
		defer first.Release()
		check := func(state string, want [3]bool) {
			t.Helper()
			if got := [3]bool{slow.HasRoom(), other.HasRoom(), first.HasRoom()}; got != want {
				t.Errorf("%s: a slow reader, another client and a first call may start: %v, want %v", state, got, want)
			}
		}
		gauge.setFree(19 * mib)
		check("without room", [3]bool{false, true, true})
		testkit.Must(t, c.BeginCopy(result(mib), nil))
		check("beside a copy", [3]bool{false, false, true})
		gauge.set(200*mib, 19*mib, nil)
		check("beside a copy and what may be garbage", [3]bool{false, false, true})
		c.EndCopy(mib)
		check("beside what may be garbage", [3]bool{true, true, true})
		gauge.set(200*mib, mib, make(chan struct{}))
		check("beside garbage", [3]bool{false, false, true})
	})
}

func TestWaitingCallsResumeInOrderAndAsTheyFit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, gauge := newLoadedController(t, 30*mib, admission.ExplicitSettings{})
		gauge.setFree(0)
		quota := c.NewQuota()
		c.AddUnread(quota, mib)
		ctx, cancel := context.WithCancel(t.Context())
		resumed := make(chan int, 10)
		for i := range cap(resumed) {
			r := reserve(t, c, quota)
			go func() {
				r.AwaitRoom(ctx)
				resumed <- i
			}()
			synctest.Wait()
		}
		testkit.Pass(time.Second + time.Millisecond)
		if len(resumed) > 0 || gauge.recounts.Load() == 0 {
			t.Fatalf("got %d resumed calls and %d recounts, want only recounts", len(resumed), gauge.recounts.Load())
		}

		gauge.setFree(27 * mib) // the margin and two results, with their copies
		if reserve(t, c, quota).HasRoom() {
			t.Error("a new call may start, want it to wait behind the others")
		}
		testkit.Pass(25 * time.Millisecond)
		synctest.Wait()
		if len(resumed) != 2 || <-resumed+<-resumed != 0+1 {
			t.Error("want exactly the first two calls to resume")
		}
		cancel()
		synctest.Wait()
		if len(resumed) != 8 {
			t.Errorf("%d calls end their wait with their context, want 8", len(resumed))
		}
	})
}
