package logging

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/mpreg/mpreg/internal/testkit"
)

// Untrusted keys cannot crowd out trusted ones, and keys beyond the limit share one line.
func TestThrottle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Throttle
		hour := func() (lines int) {
			for i := range 2 * maxKeys {
				for range 2 {
					if s.AllowUntrusted(fmt.Sprint("untrusted ", i)) {
						lines++
					}
				}
				testkit.Pass(time.Millisecond)
			}
			return lines
		}
		if n := hour(); n != maxKeys+1 {
			t.Errorf("%d untrusted lines, want %d and one for all others", n, maxKeys)
		}
		if !s.Allow("trusted") || s.Allow("trusted") {
			t.Error("a trusted key is not logged exactly once")
		}
		if s.AllowUntrusted("trusted") || s.Allow("untrusted 0") {
			t.Error("a key that was logged as one kind is logged again as the other")
		}
		testkit.Pass(repeatAfter + time.Second)
		if n := hour(); n != maxKeys+1 {
			t.Errorf("an hour later there are %d untrusted lines", n)
		}
		if !s.Allow("trusted") {
			t.Error("a trusted key is not logged again after an hour")
		}
	})
}
