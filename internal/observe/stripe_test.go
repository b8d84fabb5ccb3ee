package observe_test

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/mpreg/mpreg/internal/observe"
)

func TestStripedLosesNoUpdate(t *testing.T) {
	const writers, updates = 16, 1000
	var counter observe.Striped[atomic.Int64]
	var all sync.WaitGroup
	for range writers {
		all.Go(func() {
			for i := range updates {
				if i == updates/2 {
					counter.Spread()
				}
				counter.Local().Add(1)
			}
		})
	}
	all.Wait()
	var sum, parts int64
	for part := range counter.All() {
		sum += part.Load()
		parts++
	}
	if sum != writers*updates || parts < 2 {
		t.Errorf("%d updates in %d parts, want %d in several", sum, parts, writers*updates)
	}
}
