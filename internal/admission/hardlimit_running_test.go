package admission_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
)

// wholeBudget is the number of results of 2 MiB that fit a client's budget, unless the client is held back.
const wholeBudget = 64

// A backlog is a client whose quick calls return 2 MiB, on a node that has 80 MiB for results.
type backlog struct {
	*caller
	gauge *fixedGauge
}

func newBacklog(t *testing.T, explicit admission.ExplicitSettings) backlog {
	c, gauge := newLoadedController(t, 30*mib, explicit)
	return backlog{newCaller(c).learn(2*mib, 20*time.Millisecond), gauge}
}

// whileUnread calls f while so many bytes are unread, and only free bytes are left. The client then reads them.
func (b backlog) whileUnread(unread, free int64, f func()) {
	b.controller.AddBytes(b.quota, unread)
	b.controller.AddUnread(b.quota, unread)
	b.gauge.setFree(free)
	f()
	b.controller.AddUnread(b.quota, -unread)
	b.controller.AddBytes(b.quota, -unread)
	b.gauge.setFree(80 * mib)
}

func (b backlog) loseResult(t *testing.T, unread, free int64) {
	t.Helper()
	b.whileUnread(unread, free, func() {
		err := b.controller.CheckValue(admission.Value{Size: 2 * mib, Executed: rpcerr.ExecutedYes, Client: b.quota})
		testkit.WantError(t, "a result", err, rpcerr.ResourceExhausted, rpcerr.ExecutedYes)
	})
}

// concurrency returns how many calls of a burst may start at once.
func concurrency(c *caller, inGraph bool) (n int) {
	for {
		r, ok := c.controller.TryReserveResult(admission.Payer{Quota: c.quota, InGraph: inGraph}, c.function)
		if !ok {
			return n
		}
		defer r.Release()
		n++
	}
}

func TestOnlyAClientWhoseUnreadResultsFillTheMemoryIsHeldBack(t *testing.T) {
	loseRequest := func(t *testing.T, b backlog) {
		b.whileUnread(60*mib, 20*mib, func() { wantLimit(t, rpcerr.From(tryRequest(b.controller, b.quota, 100)), "in_flight_bytes") })
	}
	for name, test := range map[string]struct {
		incident func(*testing.T, backlog)
		want     int
	}{
		"a rejected result":     {func(t *testing.T, b backlog) { b.loseResult(t, 60*mib, 20*mib) }, 10},
		"a rejected request":    {loseRequest, 10},
		"no free memory":        {func(t *testing.T, b backlog) { b.loseResult(t, 5*mib, -50*mib) }, 6},
		"too little unread":     {func(t *testing.T, b backlog) { b.loseResult(t, 5*mib-1, 0) }, wholeBudget},
		"a backlog that passes": {func(_ *testing.T, b backlog) { b.whileUnread(60*mib, 20*mib, func() {}) }, wholeBudget},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBacklog(t, admission.ExplicitSettings{})
				test.incident(t, b)
				if got := concurrency(b.caller, false); got != test.want {
					t.Errorf("%d calls may start, want %d", got, test.want)
				}
			})
		})
	}
}

func TestHoldingBackDelaysNoOtherWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBacklog(t, admission.ExplicitSettings{})
		b.loseResult(t, 60*mib, 20*mib)
		for work, got := range map[string]int{
			"another client":  concurrency(newCaller(b.controller), false),
			"a slow function": concurrency(b.of("slow").learn(2*mib, 251*time.Millisecond), false),
			"a graph":         concurrency(b.of("command").learn(2*mib, time.Millisecond), true),
		} {
			if got != wholeBudget {
				t.Errorf("%d calls of %s may start, want %d", got, work, wholeBudget)
			}
		}
		if got := concurrency(b.of("steady").learn(2*mib, 125*time.Millisecond), false); got != 32 {
			t.Errorf("%d calls of 125 ms may start, want the 32 that return 512 MiB per second", got)
		}
		b.whileUnread(60*mib, 20*mib, func() { b.of("small").learn(10, time.Millisecond).call(1000).wantRunning(t, 1000) })
	})
}

func TestAnExplicitLimitOnBytesHoldsNoClientBack(t *testing.T) {
	b := newBacklog(t, admission.ExplicitSettings{MaxInFlightBytes: true})
	for range 1000 {
		admit(t, b.controller, admission.External, nil, 0)
	}
	b.whileUnread(60*mib, 20*mib, func() { wantLimit(t, rpcerr.From(tryRequest(b.controller, b.quota, 100)), "in_flight_bytes") })
	if got := concurrency(b.caller, false); got != wholeBudget {
		t.Errorf("%d calls may start, want %d", got, wholeBudget)
	}
}

func TestHoldingBackLastsOnlyWhileRejectionsRecur(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBacklog(t, admission.ExplicitSettings{})
		for range 5 {
			b.loseResult(t, 60*mib, 20*mib)
			b.loseResult(t, 60*mib, 20*mib) // a second rejection must not speed up the recovery
			pass(2 * time.Second)
			if got := concurrency(b.caller, false); got != 16 {
				t.Fatalf("%d calls may start two steps after a rejection, want 16", got)
			}
		}
		b.whileUnread(60*mib, 20*mib, func() {
			b.call(1).wantRunning(t, 0)
			pass(3 * time.Second)
			b.wantRunning(t, 1) // although the client has read nothing
			b.running[0].Release()
		})
		pass(4 * time.Second)
		if got := concurrency(b.caller, false); got != wholeBudget {
			t.Errorf("%d calls may start in the end, want %d", got, wholeBudget)
		}
	})
}
