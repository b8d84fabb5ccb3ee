package hosttest_test

import (
	"testing"
	"time"
)

// patience bounds each wait. What the tests wait for takes seconds; the rest is
// for busy machines.
const patience = time.Minute

// pause is the time between two questions, because each starts a process.
const pause = 100 * time.Millisecond

// until asks until the answer is yes. A failure has the last answer.
func until(t *testing.T, what string, ask func() (seen string, yes bool)) {
	t.Helper()
	end := time.Now().Add(patience)
	poll := time.Tick(pause)
	for {
		seen, yes := ask()
		switch {
		case yes:
			return
		case time.Now().After(end):
			t.Fatalf("not within %v: %s; last seen: %s", patience, what, seen)
		}
		<-poll
	}
}
