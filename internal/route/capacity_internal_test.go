package route

import (
	"testing"
	"time"
)

// callsUntilFull returns how many calls c takes at the given time, up to 1,000.
func callsUntilFull(c Capacity, now time.Duration) (n int) {
	for ; n < 1000 && !c.Full(int64(now)); n++ {
		c.health.Begin()
		defer c.health.End()
	}
	return n
}

func TestCapacityGrowsAndExpires(t *testing.T) {
	c := new(Target[int]).Capacity(NoTimeout)
	c.Reject(0, 0, 20, 4)
	c.Reject(0, 0, 30, 4)
	for age, want := range []int{20, 21, 23, 27, 35, 51, 83, 147, 1000} {
		if got := callsUntilFull(c, time.Duration(age)*time.Second); got != want {
			t.Errorf("%d calls after %d s, want %d", got, age, want)
		}
	}
	if c.latest() != nil {
		t.Error("the limit was not forgotten")
	}
}

func TestCapacityDependsOnTimeout(t *testing.T) {
	target := new(Target[int])
	target.Capacity(200*time.Millisecond).Reject(0, 0, 4, 4)
	for timeout, want := range map[time.Duration]int{-time.Second: 1000, 240 * time.Millisecond: 4, time.Second: 1000, NoTimeout: 1000} {
		if got := callsUntilFull(target.Capacity(timeout), 0); got != want {
			t.Errorf("%d calls with a timeout of %v, want %d", got, timeout, want)
		}
	}
}

func TestCostlyRejectionsDelayGrowth(t *testing.T) {
	for name, row := range map[string]struct {
		waited time.Duration
		ahead  int64
		want   int // five seconds later
	}{
		"behind calls of others": {300 * time.Millisecond, 1, 1},
		"behind its own calls":   {300 * time.Millisecond, 4, 35},
		"at once":                {0, 1, 32},
	} {
		c := new(Target[int]).Capacity(400 * time.Millisecond)
		for range 10 {
			c.Reject(0, row.waited, row.ahead, 4)
		}
		if got := callsUntilFull(c, 5*time.Second); got != row.want {
			t.Errorf("%s: %d calls, want %d", name, got, row.want)
		}
	}
}

func TestLateCalls(t *testing.T) {
	for name, row := range map[string]struct {
		rejected, missed bool
		ahead            int64
		want             int // after a minute of such calls
	}{
		"never rejected":           {false, true, 10, 1000},
		"queued and slow":          {true, false, 10, 20},
		"queued and timed out":     {true, true, 10, 10},
		"not queued and slow":      {true, false, 1, 1000},
		"not queued but timed out": {true, true, 1, 1000},
	} {
		c := new(Target[int]).Capacity(NoTimeout)
		if row.rejected {
			c.Reject(0, 0, 20, 4)
		}
		for now := time.Duration(0); now < time.Minute; now += time.Second / 2 {
			c.RecordLate(int64(now), time.Second, row.ahead, row.missed)
		}
		if got := callsUntilFull(c, time.Minute); got != row.want {
			t.Errorf("%s: %d calls, want %d", name, got, row.want)
		}
	}
}
