package supervisor

import (
	"testing"
	"time"
)

func TestCrashHistory(t *testing.T) {
	minute := func(n int64) time.Time { return time.Unix(60*n, 0) }
	var h crashHistory
	for _, n := range []int64{0, 1, 5, 12} {
		h.add(minute(n))
	}
	if h.total != 4 || len(h.times) != 2 {
		t.Errorf("counted %d crashes and kept %d, want 4 and 2", h.total, len(h.times))
	}
	for now, want := range map[int64]int{12: 2, 15: 2, 16: 1, 23: 0} {
		if got := len(h.recent(minute(now))); got != want {
			t.Errorf("minute %d: %d recent crashes, want %d", now, got, want)
		}
	}
}
