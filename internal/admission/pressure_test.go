package admission_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/memlimit"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
)

// A fixedGauge has the headroom that a test sets.
type fixedGauge struct{ near, critical int64 }

func (*fixedGauge) Notice(int64) {}

func (*fixedGauge) AwaitCollection(int64) {}

func (g *fixedGauge) Headroom(int64) memlimit.Headroom {
	return memlimit.Headroom{Near: g.near, Critical: g.critical}
}

func newLimitedController() (*admission.Controller, *fixedGauge) {
	c, g := newController(1000, 1<<30), &fixedGauge{1 << 30, 1 << 30}
	c.SetHardLimit(g, config.Budgets{MaxInFlightBytes: 1 << 20, LeaseMemoryBytes: 1 << 20, MaxInFlight: 3, MaxLinks: 2})
	return c, g
}

func TestBudgetsApplyOnlyNearTheHardLimit(t *testing.T) {
	c, gauge := newLimitedController()
	heavy, light := c.NewQuota(), c.NewQuota()
	admit(t, c, admission.External, heavy, 8<<20)
	admit(t, c, admission.External, heavy, 8<<20).Finish()
	if !c.MayKeepLeases(8<<20) || !c.TryAddOptional(heavy, 1) || c.CheckLink(100) != nil {
		t.Error("far from the limit: got a rejection of leases, a window or a connection, want none")
	}

	gauge.near = 0
	_, e := c.Admit(admission.External, heavy, 100)
	wantLimit(t, e, "in_flight_bytes")
	wantLimit(t, rpcerr.From(c.NewUpload(light).Grow(64<<10)), "in_flight_bytes")
	wantLimit(t, c.CheckLink(2), "links")
	if c.MayKeepLeases(8<<20) || c.TryAddOptional(heavy, 1) || !c.MayKeepLeases(1<<20) || c.CheckLink(1) != nil {
		t.Error("near the limit: want leases, windows and connections exactly within their budgets")
	}
	admit(t, c, admission.External, light, 100)
	admit(t, c, admission.External, light, 100)
	_, e = c.Admit(admission.External, light, 100)
	wantLimit(t, e, "in_flight")
	for _, kind := range []admission.RequestKind{admission.Nested, admission.Fetch, admission.Monitoring} {
		admit(t, c, kind, nil, 100)
	}

	gauge.near = 1 << 30
	admit(t, c, admission.External, heavy, 8<<20)
}

func TestResultsWaitForHeadroom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 2 << 20
		c, gauge := newLimitedController()
		payer := admission.Payer{Quota: c.NewQuota()}
		c.LearnResult(payer, admission.Result{Function: "f", Size: size, Elapsed: time.Second})
		admit(t, c, admission.External, nil, size)
		admit(t, c, admission.External, nil, size)

		*gauge = fixedGauge{}
		first, firstReady := c.ReserveResult(payer, "f")
		second, secondReady := c.ReserveResult(payer, "f")
		defer second.Release()
		if !firstReady || secondReady {
			t.Fatalf("got ready calls: %v and %v, want only the first, which is within the budget", firstReady, secondReady)
		}
		if e := c.BeginEncoding(size, first, true); e != nil {
			t.Errorf("a reserved result: got %v, want no error", e)
		}
		testkit.WantError(t, "an unforeseen result", c.BeginEncoding(size, nil, true), rpcerr.ResourceExhausted, rpcerr.ExecutedYes)
		first.Release()
		<-second.Granted()
	})
}

func TestNestedGraphsHaveABoundedReserve(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit, size = 64 << 20, 64 << 10
		c := newController(1000, limit)
		c.LearnResult(admission.Payer{}, admission.Result{Function: "f", Size: size, Elapsed: time.Second})
		for depth := range 20 {
			granted := 0
			for caller := range admission.CallerKey(2000) {
				if _, ok := c.TryReserveResult(admission.Payer{Quota: c.GraphQuota(), Caller: caller, Depth: depth}, "f"); ok {
					granted++
				}
			}
			want := max(limit>>(depth+1)/size, 1)
			if depth == 0 {
				want = limit / size * 7 / 8
			}
			if granted != want {
				t.Errorf("depth %d: got %d reservations, want %d", depth, granted, want)
			}
		}
	})
}

func TestALightClientDoesNotWaitForHeadroom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 2 << 20
		c, gauge := newLimitedController()
		slowReader, light := admission.Payer{Quota: c.NewQuota()}, admission.Payer{Quota: c.NewQuota()}
		c.LearnResult(slowReader, admission.Result{Function: "f", Size: size, Elapsed: time.Second})
		c.AddUnread(slowReader.Quota, 8*size)
		*gauge = fixedGauge{critical: 12 * size}
		blocked, slowReady := c.ReserveResult(slowReader, "f")
		defer blocked.Release()
		r, lightReady := c.ReserveResult(light, "f")
		r.Release()
		if slowReady || !lightReady {
			t.Fatalf("got ready calls: %v and %v, want only the light client's", slowReady, lightReady)
		}

		// The application frees memory, and nothing else happens on the node.
		*gauge = fixedGauge{1 << 30, 1 << 30}
		c.ClientResultSize(slowReader.Quota, "f") // its lock orders the change before the timer
		<-blocked.Granted()
	})
}

func TestCallersOfOneFunctionLeaveBudgetForOtherGraphs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newController(1000, 64<<20)
		reserve := func(function string, caller admission.CallerKey, calls int) (granted int) {
			c.LearnResult(admission.Payer{}, admission.Result{Function: function, Size: 128 << 10, Elapsed: time.Second})
			for range calls {
				if _, ok := c.TryReserveResult(admission.Payer{Quota: c.GraphQuota(), Caller: caller}, function); ok {
					granted++
				}
			}
			return granted
		}
		for caller := range admission.CallerKey(1000) {
			reserve("popular", caller, 1)
		}
		if got := reserve("other", 0, 20); got != 20 {
			t.Errorf("got %d reservations, want 20", got)
		}
	})
}

func TestFirstCallsStartGraduallyUnderAHardLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := newLimitedController()
		payer := admission.Payer{Quota: c.NewQuota()}
		var last *admission.Reservation
		for range 1000 {
			last, _ = c.ReserveResult(payer, "f")
			t.Cleanup(last.Release)
		}
		start := time.Now()
		<-last.Granted()
		if waited := time.Since(start); waited < 200*time.Millisecond || waited > time.Second {
			t.Errorf("the last call waited %v of fake time, want several timeouts of the guess", waited)
		}
	})
}

// reserveAll returns how many calls of a function get budget at once, up to 8.
func reserveAll(t *testing.T, c *admission.Controller, payer admission.Payer, function string) (n int) {
	for ; n < 8; n++ {
		r, ok := c.TryReserveResult(payer, function)
		if !ok {
			break
		}
		t.Cleanup(r.Release)
	}
	return n
}

func TestFunctionWithTwoAccountsLeavesBudgetForOthers(t *testing.T) {
	for name, payersOf := range map[string]func(*admission.Controller) []admission.Payer{
		"a batch and single calls": func(c *admission.Controller) []admission.Payer {
			client := c.NewQuota()
			return []admission.Payer{{Quota: client, Caller: 1}, {Quota: client}}
		},
		"a graph and a nested one": func(c *admission.Controller) []admission.Payer {
			return []admission.Payer{{Quota: c.GraphQuota(), Caller: 1}, {Quota: c.GraphQuota(), Caller: 1, Depth: 1}}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newController(1000, 64<<20)
			c.LearnResult(admission.Payer{}, admission.Result{Function: "heavy", Size: 6 << 20, Elapsed: time.Second})
			c.LearnResult(admission.Payer{}, admission.Result{Function: "light", Size: 128 << 10, Elapsed: time.Second})
			payers := payersOf(c)
			for _, payer := range payers {
				reserveAll(t, c, payer, "heavy")
			}
			if got := reserveAll(t, c, payers[0], "light"); got != 8 {
				t.Errorf("beside %s, %d calls of another function start, want 8", name, got)
			}
		})
	}
}

func TestFirstBatchExpectsTheResultsOfItsClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newController(1000, 64<<20)
		large := admission.Result{Function: "f", Size: 6 << 20, Elapsed: time.Second}
		known := c.NewQuota()
		c.LearnResult(admission.Payer{}, large)
		c.LearnResult(admission.Payer{Quota: known}, admission.Result{Function: "f", Size: 10, Elapsed: time.Second})
		c.LearnResult(admission.Payer{}, large)
		for quota, want := range map[*admission.Quota]int{known: 8, c.NewQuota(): 2} {
			if got := reserveAll(t, c, admission.Payer{Quota: quota, Caller: 1}, "f"); got != want {
				t.Errorf("%d calls start, want %d", got, want)
			}
		}
	})
}
