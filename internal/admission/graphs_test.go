package admission_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/admission"
)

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
