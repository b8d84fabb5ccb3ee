package main

import (
	"context"
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg"
	"github.com/mpreg/mpreg/cmd/mpreg/internal/screen"
	"github.com/mpreg/mpreg/internal/testkit"
)

// TestLoad has a function of exactly 10 ms, in fake time.
func TestLoad(t *testing.T) {
	const second = timeout(time.Second)
	for name, row := range map[string]struct {
		benchCommand
		calls      int64
		p50, worst float64
	}{
		"as many as possible": {benchCommand{Callers: 4, For: second}, 400, 10, 10},
		"a count":             {benchCommand{Callers: 4, Count: 7}, 7, 10, 10},
		"a rate":              {benchCommand{Callers: 4, For: second, Rate: 50}, 50, 10, 10},
		// Call n is due after 5n ms, and ends after 10n + 10.
		"a rate that is too high": {benchCommand{Callers: 1, For: second, Rate: 200}, 100, 255, 505},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := row.load(t.Context(), func(context.Context) error {
				testkit.Pass(10 * time.Millisecond)
				return nil
			})
			if row.Rate > 0 && r.Rate != float64(row.calls) {
				t.Errorf("%s: %v calls a second, want %d", name, r.Rate, row.calls)
			}
			counted := int64(0)
			for _, b := range r.Histogram {
				counted += b.Calls
			}
			if r.Calls != row.calls || counted != row.calls || len(r.Histogram) > 12 || math.Abs(r.P50/row.p50-1) > 0.022 || r.Max != row.worst {
				t.Errorf("%s:\n%s", name, screen.PlainPicture(r.picture()))
			}
		})
	}
}

func TestBench(t *testing.T) {
	var calls atomic.Int64
	t.Setenv("MPREG_URL", startNode(t, func(register func(string, any, ...string)) {
		register("fails", func(every int64) error {
			if calls.Add(1)%every == 0 {
				return mpreg.Errorf(2001, "out of paper")
			}
			return nil
		}, "printer")
	}))
	if r := decoded[*benchResult](t, "bench", "-c", "30"); r.Calls != 30 || r.Failed != 0 || r.P50 <= 0 || r.P50 > r.Max {
		t.Errorf("without a function: %+v", r)
	}
	expect(t, exitFailed, "10 × code 2001, first error: out of paper", "bench", "fails", "4", "--loc", "printer", "-c", "40")
	expect(t, exitFailed, "error: out of paper", "bench", "fails", "1")
	if n := calls.Load(); n != 1+40+1 {
		t.Errorf("the function ran %d times", n)
	}
	expect(t, exitNotExecuted, "unavailable", "bench", "fails", "4", "--loc", "gpu")
	for _, flag := range []string{"--callers=0", "--rate=-1", "--rate=NaN", "--count=-1"} {
		expect(t, exitUsage, flag[:5], "bench", flag)
	}
}
