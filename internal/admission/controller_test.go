package admission_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
)

func newController(slots int, bytes int64) *admission.Controller {
	node := nodestate.New("id")
	node.Configure(config.Config{MaxInFlight: slots, MaxInFlightBytes: bytes, MaxInFlightPerLink: 1}, config.ServerOptions{})
	node.Enter(nodestate.Serving)
	return admission.New(node)
}

func admit(t *testing.T, c *admission.Controller, kind admission.RequestKind, q *admission.Quota, size int) *admission.Ticket {
	t.Helper()
	ticket, e := c.Admit(kind, q, size)
	if e != nil {
		t.Fatal(e)
	}
	return &ticket
}

func wantLimit(t *testing.T, e *rpcerr.Error, limit string) {
	t.Helper()
	testkit.WantError(t, "request beyond the limit", e, rpcerr.ResourceExhausted, rpcerr.ExecutedNo, "limit", limit)
}

func TestSlotsByKind(t *testing.T) {
	for kind, slots := range map[admission.RequestKind]int{admission.External: 2, admission.Fetch: 4, admission.Nested: 8, admission.Monitoring: 66} {
		c := newController(2, 100)
		var last *admission.Ticket
		for range slots {
			last = admit(t, c, kind, nil, 0)
		}
		_, e := c.Admit(kind, nil, 0)
		wantLimit(t, e, "in_flight")

		last.ReleaseSlot()
		last.Finish() // must not release the slot again
		if got := c.Running(); got != int64(slots-1) || last.Active() {
			t.Errorf("kind %d: %d running, active %t; want %d, false", kind, got, last.Active(), slots-1)
		}
	}
}

func TestMemoryLimits(t *testing.T) {
	c := newController(10, 100)
	a, b := c.NewQuota(), c.NewQuota()
	admit(t, c, admission.External, a, 1000).Finish() // a lone request always fits

	admit(t, c, admission.External, a, 40)
	_, e := c.Admit(admission.External, a, 21) // 61 bytes for a, with 60 free
	wantLimit(t, e, "in_flight_bytes")
	wantLimit(t, rpcerr.From(c.NewUpload(a).Grow(21)), "in_flight_bytes")
	admit(t, c, admission.External, b, 21)
	if errA, errB := c.CheckMemory(a), c.CheckMemory(b); !errors.Is(errA, rpcerr.ResourceExhausted) || errB != nil {
		t.Errorf("CheckMemory = %v and %v, want only the first to fail", errA, errB)
	}
	if err := c.ReserveBytes(39); err != nil {
		t.Errorf("reserving the remaining bytes: %v", err)
	}
	if err := c.ReserveBytes(1); !errors.Is(err, rpcerr.ResourceExhausted) {
		t.Errorf("reserving beyond the limit: %v", err)
	}
}

func TestDrainWaitsForHeldResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newController(10, 100)
		wantRejected := func(kind admission.RequestKind) {
			t.Helper()
			if _, e := c.Admit(kind, nil, 0); e == nil || e.Code != rpcerr.Unavailable {
				t.Errorf("kind %d: got %v, want unavailable", kind, e)
			}
		}
		ticket := admit(t, c, admission.External, nil, 0)
		c.Drain()
		wantRejected(admission.External)
		admit(t, c, admission.Nested, nil, 0).Finish()
		c.HoldResult()
		ticket.Finish()
		admit(t, c, admission.Fetch, nil, 0).Finish()

		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		if c.Wait(ctx) {
			t.Error("Wait succeeded while a result was held")
		}
		c.ReleaseResult()
		if !c.Wait(t.Context()) {
			t.Error("Wait failed on an idle node")
		}
		wantRejected(admission.Nested)
	})
}

func TestUploads(t *testing.T) {
	c := newController(10, 100)
	grow := func(u *admission.Upload, n int64) {
		t.Helper()
		if err := u.Grow(n); err != nil {
			t.Fatal(err)
		}
	}
	first, second := c.NewUpload(c.NewQuota()), c.NewUpload(c.NewQuota())
	grow(first, 60)
	grow(first, 1000)                                          // a lone upload always fits
	admit(t, c, admission.External, c.NewQuota(), 50).Finish() // and leaves half for others
	_, e := c.Admit(admission.External, nil, 51)
	wantLimit(t, e, "in_flight_bytes")
	first.Release()

	grow(first, 10)
	grow(second, 45)
	grow(second, 45) // as much as Admit allows at once
	wantLimit(t, rpcerr.From(first.Grow(41)), "in_flight_bytes")
	grow(first, 10)
	wantLimit(t, rpcerr.From(second.Grow(1)), "in_flight_bytes")
	grow(first, 41) // a rejected upload makes room before it is released
}

type task func()

func (f task) Work() { f() }

func TestCloseWaitsForTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newController(10, 100)
		c.Go(task(func() {}))
		synctest.Wait() // leaves an idle goroutine to reuse
		done := make(chan struct{}, 3)
		for range 3 {
			c.Go(task(func() {
				testkit.Pass(time.Second)
				done <- struct{}{}
			}))
		}
		c.Close(true)
		if len(done) != 3 {
			t.Errorf("%d tasks finished, want 3", len(done))
		}
	})
}
