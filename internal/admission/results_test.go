package admission_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/testkit"
	"github.com/mpreg/mpreg/internal/testkit/allocs"
)

// budget is a client's budget for results under a limit of 8 * budget. The node's is 4 * budget.
const budget = 1 << 20

// A caller makes one client's calls of one function.
type caller struct {
	controller *admission.Controller
	quota      *admission.Quota
	function   string
	running    []*admission.Reservation
	waiting    []*admission.Reservation
}

func newCaller(c *admission.Controller) *caller {
	return &caller{controller: c, quota: c.NewQuota(), function: "f"}
}

// of returns a caller of another function for the same client.
func (c *caller) of(function string) *caller {
	return &caller{controller: c.controller, quota: c.quota, function: function}
}

// learn records the result of an earlier call.
func (c *caller) learn(size int64, elapsed time.Duration) *caller {
	c.controller.LearnResult(admission.Payer{Quota: c.quota}, admission.Result{Function: c.function, Size: size, Elapsed: elapsed})
	return c
}

func (c *caller) call(n int) *caller {
	for range n {
		if r, ready := c.controller.ReserveResult(admission.Payer{Quota: c.quota}, c.function); ready {
			c.running = append(c.running, r)
		} else {
			c.waiting = append(c.waiting, r)
		}
	}
	return c
}

// poll moves the calls that were granted, in their order, and returns how many are running.
func (c *caller) poll() int {
	for len(c.waiting) > 0 {
		select {
		case <-c.waiting[0].Granted():
			c.running = append(c.running, c.waiting[0])
			c.waiting = c.waiting[1:]
		default:
			return len(c.running)
		}
	}
	return len(c.running)
}

func (c *caller) wantRunning(t *testing.T, n int) {
	t.Helper()
	if got := c.poll(); got != n {
		t.Fatalf("%d calls are running, want %d", got, n)
	}
}

// finish ends the running call i with a result, which the client reads at once.
func (c *caller) finish(i int, size int64) {
	r := c.running[i]
	c.running = slices.Delete(c.running, i, i+1)
	c.controller.LearnResult(admission.Payer{Quota: c.quota}, admission.Result{Function: c.function, Size: size, Elapsed: time.Hour, Reservation: r})
	r.Release()
	c.poll()
}

// finishRound ends all calls that are running now.
func (c *caller) finishRound(size int64) {
	for range c.poll() {
		c.finish(0, size)
	}
}

// pass lets fake time pass, including the timers that are due at its end.
func pass(d time.Duration) {
	testkit.Pass(d)
	synctest.Wait()
}

// withController runs test in fake time.
func withController(t *testing.T, test func(t *testing.T, c *admission.Controller)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, newController(10, 8*budget)) })
}

func TestUnreadResultsDelayCalls(t *testing.T) {
	withController(t, func(t *testing.T, c *admission.Controller) {
		client := newCaller(c).learn(budget/2, 0).call(5)
		client.wantRunning(t, 2)
		c.AddUnread(client.quota, budget)
		client.finishRound(budget / 2)
		pass(time.Hour)
		client.wantRunning(t, 0) // unread results never expire

		abandoned, _ := c.ReserveResult(admission.Payer{Quota: client.quota}, "f")
		abandoned.Release() // frees nothing, because it had nothing
		client.wantRunning(t, 0)
		client.of("small").learn(c.LargeResultThreshold()-1, 0).call(100).wantRunning(t, 100)
		newCaller(c).call(1).finishRound(0) // says nothing about the results of the first client
		c.AddUnread(client.quota, -budget)
		client.wantRunning(t, 2)
		select {
		case <-abandoned.Granted():
			t.Error("a call that gave up waiting was started")
		default:
		}
	})
}

func TestSmallResultsReserveNothing(t *testing.T) {
	client := newCaller(newController(10, 8*budget)).learn(100, 0)
	allocations := allocs.PerRun(t, 100, func() {
		if r, ok := client.controller.TryReserveResult(admission.Payer{Quota: client.quota}, "f"); r != nil || !ok {
			t.Error("the call needs a reservation")
		}
		client.learn(100, 0)
	})
	if allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}

func TestSlowCallsKeepTheirReservations(t *testing.T) {
	withController(t, func(t *testing.T, c *admission.Controller) {
		newCaller(c).learn(budget/4, time.Minute)
		client := newCaller(c).call(100)
		for _, d := range []time.Duration{time.Minute, 100 * time.Second, 3 * time.Minute, time.Second, 2 * time.Minute} {
			pass(d)
			client.wantRunning(t, 4)
			client.finishRound(budget / 4)
		}
	})
}

func TestQuickSmallResultsLeaveBudgetToSlowLargeOnes(t *testing.T) {
	withController(t, func(t *testing.T, c *admission.Controller) {
		newCaller(c).learn(budget/4, time.Minute)
		client := newCaller(c).call(200)
		for range 100 {
			client.finish(3, 10)
			client.wantRunning(t, 4)
		}
	})
}

func TestQuickRoundsKeepForecast(t *testing.T) {
	withController(t, func(t *testing.T, c *admission.Controller) {
		newCaller(c).learn(budget, time.Minute)
		client := newCaller(c)
		for range 5 {
			client.call(1).finishRound(10)
		}
		client.call(100).wantRunning(t, 2)
	})
}

func TestBurstOfQuickResultsKeepsForecast(t *testing.T) {
	withController(t, func(t *testing.T, c *admission.Controller) {
		heavy := newCaller(c).learn(budget/4, time.Minute)
		light := newCaller(c)
		for range 100 {
			heavy.call(1).finishRound(10)
			light.call(1).finishRound(10)
		}
		for _, client := range []*caller{heavy, light, newCaller(c)} {
			client.call(100).wantRunning(t, 5)
		}
	})
}

func TestLastingQuickResultsEndForecast(t *testing.T) {
	withController(t, func(t *testing.T, c *admission.Controller) {
		client := newCaller(c).learn(budget, time.Minute)
		for range 50 {
			client.call(1).finishRound(10)
			pass(time.Millisecond)
		}
		client.call(1000).wantRunning(t, 1000)
		newCaller(c).call(1000).wantRunning(t, 1000)
	})
}

func TestSmallResultsRaiseConcurrency(t *testing.T) {
	withController(t, func(t *testing.T, c *admission.Controller) {
		client := newCaller(c).learn(budget, 0).call(1000)
		for _, want := range []int{1, 2, 4} {
			client.wantRunning(t, want)
			client.finishRound(10)
		}
		for range 3 {
			client.finishRound(10)
		}
		if len(client.waiting) > 0 {
			t.Errorf("%d calls still wait", len(client.waiting))
		}
	})
}

func TestQuickFailuresKeepForecast(t *testing.T) {
	withController(t, func(t *testing.T, c *admission.Controller) {
		client := newCaller(c).learn(budget, 0)
		for range 100 {
			r, _ := c.TryReserveResult(admission.Payer{Quota: client.quota}, "f")
			r.Release()
		}
		client.call(10).wantRunning(t, 1)
	})
}

func TestEstimateOfOtherClientsIsReplaced(t *testing.T) {
	for name, correct := range map[string]func(*caller){
		"small result": func(c *caller) { c.finishRound(10) },
		"no result":    func(*caller) { pass(time.Second) },
	} {
		t.Run(name, func(t *testing.T) {
			withController(t, func(t *testing.T, c *admission.Controller) {
				heavy := newCaller(c).learn(10*budget, 0)
				light := newCaller(c).call(100)
				light.wantRunning(t, 1)
				correct(light)
				if light.poll(); len(light.waiting) > 0 {
					t.Errorf("%d calls still wait", len(light.waiting))
				}
				heavy.learn(10*budget, 0).call(100).wantRunning(t, 1)
				light.of("f").call(100).wantRunning(t, 100)
			})
		})
	}
}

// Each call returns a large result once all have started. The delay must not grow from one time to the next.
func TestCallsThatWaitForEachOther(t *testing.T) {
	withController(t, func(t *testing.T, c *admission.Controller) {
		client := newCaller(c).learn(budget/2, 0)
		for range 10 {
			client.call(100)
			pass(time.Second)
			if client.poll() < 10 {
				t.Fatalf("only %d calls are running", client.poll())
			}
			pass(time.Second)
			client.wantRunning(t, 100)
			client.finishRound(budget / 2)
		}
	})
}

func TestSlowFunctionLeavesRoomForOthers(t *testing.T) {
	withController(t, func(t *testing.T, c *admission.Controller) {
		client := newCaller(c).learn(budget/16, time.Hour).call(100)
		client.wantRunning(t, 16)
		client.of("g").learn(budget/16, 0).call(100).wantRunning(t, 8)
		for _, want := range []int{16, 16, 4, 2} {
			newCaller(c).call(100).wantRunning(t, want)
		}
	})
}

func TestFirstCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newController(10, 1<<30)
		client := newCaller(c).call(200)
		client.wantRunning(t, 128)
		pass(100 * time.Millisecond)
		client.wantRunning(t, 200)
		newCaller(c).call(200).wantRunning(t, 200)
	})
}

func TestQueuedCallsAreCheckedAgain(t *testing.T) {
	withController(t, func(t *testing.T, c *admission.Controller) {
		client := newCaller(c).call(4) // on a guess
		client.finish(0, budget/2)
		for i, want := range []bool{true, true, false} {
			if client.running[i].TryStart() != want {
				t.Errorf("call %d may start: %t", i, !want)
			}
		}
	})
}

func TestLongQueueKeepsForecast(t *testing.T) {
	withController(t, func(t *testing.T, c *admission.Controller) {
		client := newCaller(c).learn(budget/2, 0).call(100)
		pass(time.Hour)
		if client.running[0].TryStart() {
			t.Fatal("the reservation has not expired")
		}
		client.of("f").call(100).wantRunning(t, 2)
	})
}

func TestResultBudgetOfNode(t *testing.T) {
	withController(t, func(t *testing.T, c *admission.Controller) {
		shared := &caller{controller: c, quota: c.NewSharedQuota(), function: "f"}
		shared.learn(budget, 0).call(5).wantRunning(t, 4) // counted as 2
		q := c.NewQuota()
		c.AddUnread(q, 100*budget) // also counted as 2
		other := newCaller(c).call(1)
		other.wantRunning(t, 0)
		c.AddUnread(q, -100*budget)
		other.wantRunning(t, 1)
	})
}

// Whatever happens, every call starts once the clients read, and the whole budget is free afterwards.
func TestResultBudgetRecovers(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		rapid.SyncTest(rt, func(rt *rapid.T) {
			c := newController(10, 8*budget)
			a, b := newCaller(c), newCaller(c)
			callers := []*caller{a, a.of("g"), b, b.of("g")}
			unread := make(map[*admission.Quota]int64)
			for range 60 {
				randomStep(rt, rapid.SampledFrom(callers).Draw(rt, "caller"), unread)
			}
			for q, size := range unread {
				c.AddUnread(q, -size)
			}
			pass(1000 * time.Hour)
			for _, client := range callers {
				if client.poll(); len(client.waiting) > 0 {
					rt.Fatalf("%d calls still wait", len(client.waiting))
				}
			}
			for _, client := range []*caller{a, b, newCaller(c)} {
				if n := client.of("h").learn(budget/8, 0).call(9).poll(); n != 8 {
					rt.Fatalf("%d calls have budget, want 8", n)
				}
			}
		})
	})
}

func randomStep(t *rapid.T, c *caller, unread map[*admission.Quota]int64) {
	size := rapid.SampledFrom([]int64{10, budget / 8, 3 * budget}).Draw(t, "size")
	n := rapid.IntRange(0, 20).Draw(t, "n")
	switch step := rapid.IntRange(0, 5).Draw(t, "step"); {
	case step == 0:
		pass(time.Duration(n*n) * 10 * time.Millisecond)
	case step == 1:
		c.controller.AddUnread(c.quota, size-unread[c.quota])
		unread[c.quota] = size
	case step == 2 || c.poll() == 0:
		c.call(n)
	case step == 3:
		c.running[n%len(c.running)].TryStart()
	case step == 4:
		c.running[n%len(c.running)].Release()
	default:
		c.finish(n%len(c.running), size)
	}
}
