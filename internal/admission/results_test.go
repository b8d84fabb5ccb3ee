package admission_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/admission"
)

// budget is a client's budget for results under a limit of 8 * budget. The node's is 4 * budget.
const budget = 1 << 20

// reserve starts n calls of "f", whose reservations arrive on the channel.
func reserve(t *testing.T, c *admission.Controller, q *admission.Quota, n int) <-chan *admission.Reservation {
	t.Helper()
	granted := make(chan *admission.Reservation, n)
	for range n {
		r := c.ReserveResult(q, "f")
		if r == nil {
			granted <- nil
			continue
		}
		go func() {
			select {
			case <-r.Granted():
				granted <- r
			case <-t.Context().Done():
				r.Release()
			}
		}()
	}
	synctest.Wait()
	return granted
}

func wantStarted(t *testing.T, granted <-chan *admission.Reservation, n int) {
	t.Helper()
	if synctest.Wait(); len(granted) != n {
		t.Fatalf("%d calls have started, want %d", len(granted), n)
	}
}

func TestResultSizeEstimate(t *testing.T) {
	c := newController(10, 8*budget)
	c.RecordResult("small", 1)
	for _, size := range []int64{c.LargeResult() - 1, c.LargeResult(), 10 * budget, 0} {
		c.RecordResult("f", size)
		if f, g := c.ExpectsLargeResult("f"), c.ExpectsLargeResult("small"); f != (size >= c.LargeResult()) || g {
			t.Errorf("after %d bytes: expects a large result of f: %t, of another: %t", size, f, g)
		}
	}
}

func TestUnreadReservations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newController(10, 8*budget)
		c.RecordResult("f", budget/2)
		q := c.NewQuota()
		granted := reserve(t, c, q, 5)
		wantStarted(t, granted, 2)
		for range 2 {
			c.AddUnread(q, budget/2)
			(<-granted).Finish(budget / 2)
		}
		<-time.After(time.Hour)
		wantStarted(t, granted, 0) // unread results never expire

		abandoned := c.ReserveResult(q, "f")
		abandoned.Release() // frees nothing, because it had nothing
		wantStarted(t, granted, 0)
		c.RecordResult("small", 1)
		if _, ok := c.TryReserveResult(q, "small"); !ok {
			t.Error("a call with a small result has to wait")
		}
		(<-reserve(t, c, c.NewQuota(), 1)).Finish(0) // says nothing about the results of q
		c.AddUnread(q, -budget)
		wantStarted(t, granted, 2)
		select {
		case <-abandoned.Granted():
			t.Error("a call that gave up waiting was started")
		default:
		}
	})
}

func TestWrongEstimateIsCorrected(t *testing.T) {
	for name, correct := range map[string]func(*admission.Reservation){
		"small result": func(r *admission.Reservation) { r.Finish(10) },
		"no result":    func(*admission.Reservation) { <-time.After(time.Second) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newController(10, 8*budget)
				c.RecordResult("f", 10*budget)
				first := reserve(t, c, c.NewQuota(), 100)
				second := reserve(t, c, c.NewQuota(), 100)
				third := reserve(t, c, c.NewQuota(), 100)
				wantStarted(t, first, 1)
				wantStarted(t, second, 1)
				wantStarted(t, third, 0) // two clients can use up the node's budget
				correct(<-first)
				wantStarted(t, first, 99)
				wantStarted(t, third, 100)
			})
		})
	}
}

func TestFirstCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newController(10, 1<<30)
		granted := reserve(t, c, c.NewQuota(), 200)
		wantStarted(t, granted, 128)
		<-time.After(100 * time.Millisecond)
		wantStarted(t, granted, 200)
		(<-granted).Finish(0)
		wantStarted(t, reserve(t, c, c.NewQuota(), 200), 200)
	})
}

func TestResultBudgetOfNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newController(10, 8*budget)
		c.RecordResult("f", budget)
		shared := reserve(t, c, c.NewSharedQuota(), 5)
		wantStarted(t, shared, 4) // counted as 2
		q := c.NewQuota()
		c.AddUnread(q, 100*budget) // also counted as 2
		other := reserve(t, c, c.NewQuota(), 1)
		wantStarted(t, other, 0)
		c.AddUnread(q, -100*budget)
		wantStarted(t, other, 1)
	})
}
