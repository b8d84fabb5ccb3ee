package invoke

import (
	"maps"
	"math/rand/v2"
	"testing"
)

// TestRunningCalls adds and removes many more calls than there are slots, in random order.
func TestRunningCalls(t *testing.T) {
	var running runningCalls
	calls := make([]Call, 8<<slotBits)
	want := make(map[*Call]int)
	random := rand.New(rand.NewPCG(1, 2))
	for range 20 {
		for range calls {
			if c := &calls[random.IntN(len(calls))]; want[c] == 0 {
				running.add(c)
				want[c] = 1
			} else {
				running.remove(c)
				delete(want, c)
			}
		}
		visits := make(map[*Call]int)
		running.each(func(c *Call) { visits[c]++ })
		if !maps.Equal(visits, want) {
			t.Fatalf("visited %d calls, want each of %d once", len(visits), len(want))
		}
	}
}
