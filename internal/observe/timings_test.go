package observe_test

import (
	"testing"
	"time"

	"github.com/mpreg/mpreg/internal/observe"
)

func TestRareFastCallIsCountedOnce(t *testing.T) {
	var timings observe.Timings
	timings.Add("f", nil, time.Second)
	timings.Add("f", nil, time.Millisecond)
	var calls int64
	for _, n := range timings.Activity()[0].Took {
		calls += n
	}
	if calls != 2 {
		t.Errorf("got %d calls, want 2", calls)
	}
}
