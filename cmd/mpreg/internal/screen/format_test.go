package screen

import (
	"testing"
	"time"
)

func TestAge(t *testing.T) {
	now := time.Date(2026, 5, 4, 12, 0, 0, 0, time.UTC)
	for d, want := range map[time.Duration]string{
		-time.Hour:                      "0s",
		time.Second - 1:                 "0s",
		time.Minute - 1:                 "59s",
		time.Minute:                     "1m",
		time.Hour - 1:                   "59m",
		time.Hour:                       "1h",
		48*time.Hour - 1:                "47h",
		48 * time.Hour:                  "2d",
		400*24*time.Hour + 23*time.Hour: "400d",
	} {
		if got := Age(now.Add(-d), now); got != want {
			t.Errorf("%v: got %q, want %q", d, got, want)
		}
	}
	if got := Age(time.Time{}, now); got != "" {
		t.Errorf("a time that is not known: %q", got)
	}
}
