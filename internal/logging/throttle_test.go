package logging

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// Untrusted keys cannot crowd out trusted ones, and keys beyond the limit share one line.
func TestLogOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Throttle
		hour := func() (lines int) {
			for i := range 2 * maxKeys {
				for range 2 {
					if s.AllowUntrusted(fmt.Sprint("stranger ", i)) {
						lines++
					}
				}
				<-time.After(time.Millisecond)
			}
			return lines
		}
		if n := hour(); n != maxKeys+1 {
			t.Errorf("%d lines about strangers, want %d and one for all others", n, maxKeys)
		}
		if !s.Allow("ours") || s.Allow("ours") {
			t.Error("a text of the node is not logged exactly once")
		}
		if s.AllowUntrusted("ours") || s.Allow("stranger 0") {
			t.Error("a text that was logged as one kind is logged again as the other")
		}
		<-time.After(repeatAfter + time.Second)
		if n := hour(); n != maxKeys+1 {
			t.Errorf("an hour later there are %d lines about strangers", n)
		}
		if !s.Allow("ours") {
			t.Error("a text of the node is not logged again after an hour")
		}
	})
}
