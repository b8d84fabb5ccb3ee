package admission_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/admission"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestCopyWaitsForOthersThatMayNotHaveAllocated(t *testing.T) {
	const size = 24 * mib
	endOther := func(c *admission.Controller, _ *fixedGauge) { c.EndCopy(size) }
	for name, test := range map[string]struct {
		freeMiB    int64 // a copy needs 54 MiB, or 78 with the buffer of the other
		garbageMiB int64 // of the free memory
		explicit   bool
		resume     func(*admission.Controller, *fixedGauge) // nil if the copy must not wait
		rejected   bool
	}{
		"room for both":       {freeMiB: 79},
		"an explicit setting": {freeMiB: 77, explicit: true},
		"the other ends":      {freeMiB: 77, resume: endOther},
		"garbage in the way":  {freeMiB: 100, garbageMiB: 23, resume: endOther},
		"the other blocks":    {freeMiB: 55, resume: func(*admission.Controller, *fixedGauge) { testkit.Delay(time.Minute) }},
		"the other takes the room": {freeMiB: 77, rejected: true, resume: func(c *admission.Controller, gauge *fixedGauge) {
			gauge.setFree(30 * mib)
			endOther(c, gauge)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, gauge := newLoadedController(t, 36*mib, admission.ExplicitSettings{MaxInFlightBytes: test.explicit})
				gauge.set(test.freeMiB*mib, (test.freeMiB-test.garbageMiB)*mib, nil)
				testkit.Must(t, c.BeginCopy(result(size), nil))
				var announced atomic.Bool
				began := make(chan error, 1)
				go func() { began <- c.BeginCopy(result(size), func() { announced.Store(true) }) }()
				synctest.Wait()
				if waits := test.resume != nil; announced.Load() != waits || (len(began) == 0) != waits {
					t.Fatalf("announced a wait: %v, has begun: %v; want a wait: %v", announced.Load(), len(began) > 0, waits)
				}
				if test.resume != nil {
					test.resume(c, gauge)
					synctest.Wait()
				}
				if len(began) == 0 {
					t.Fatal("the copy still waits")
				}
				if err := <-began; (err != nil) != test.rejected {
					t.Errorf("got the error %v, want a rejection: %v", err, test.rejected)
				}
			})
		})
	}
}

func TestCopyDoesNotWaitForNegligibleOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, gauge := newLoadedController(t, 36*mib, admission.ExplicitSettings{})
		gauge.set(100*mib, mib, nil)
		for range 2 {
			testkit.Must(t, c.BeginCopy(result(19*mib), func() { t.Error("the copy waits, although the others are negligible") }))
		}
	})
}

func TestCopyThatStopsWaitingCountsOnlyIfItFits(t *testing.T) {
	const size = 24 * mib
	for freeMiB, fits := range map[int64]bool{77: true, 30: false} {
		synctest.Test(t, func(t *testing.T) {
			c, gauge := newLoadedController(t, 36*mib, admission.ExplicitSettings{})
			gauge.setFree(77 * mib)
			testkit.Must(t, c.BeginCopy(result(size), nil)) // it never ends
			want := c.Footprint()
			err := c.BeginCopy(result(size), func() { gauge.setFree(freeMiB * mib) })
			if err == nil {
				c.EndCopy(size)
			}
			if (err == nil) != fits {
				t.Errorf("%d MiB free: got the error %v, want a rejection: %v", freeMiB, err, !fits)
			}
			if got := c.Footprint(); got != want {
				t.Errorf("%d MiB free: after the copy, the footprint is %d, want %d", freeMiB, got, want)
			}
		})
	}
}

func TestEveryWaitingCopyGetsItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, waiting = 24 * mib, 3
		c, gauge := newLoadedController(t, 300*mib, admission.ExplicitSettings{})
		idle := c.Footprint()
		gauge.setFree(125 * mib) // the margin takes 96 MiB
		testkit.Must(t, c.BeginCopy(result(size), nil))
		var begun atomic.Int64
		for range waiting {
			go func() {
				if c.BeginCopy(result(size), func() {}) == nil {
					begun.Add(1)
				}
			}()
		}
		synctest.Wait()
		c.EndCopy(size)
		synctest.Wait()
		if got := begun.Load(); got != 1 {
			t.Errorf("with room for one copy, %d have begun", got)
		}
		gauge.setFree(hardLimit)
		c.EndCopy(size)
		synctest.Wait()
		if got := begun.Load(); got != waiting {
			t.Errorf("with room for all copies, %d have begun, want %d", got, waiting)
		}
		c.EndCopy((waiting - 1) * size)
		if got := c.Footprint(); got != idle {
			t.Errorf("after all copies, the footprint is %d, want %d", got, idle)
		}
	})
}
