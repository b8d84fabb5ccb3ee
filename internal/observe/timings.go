package observe

import (
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Only one in fastSample of the calls below fastCall is counted, with that weight, because they would notice the cost.
const (
	fastCall   = 10 * time.Millisecond
	fastSample = 8
)

// Timings counts the calls that a node waits for, by how long they took. The zero value is ready, and safe for concurrent use.
type Timings struct {
	byFunction sync.Map // of *Runs, whose shards are the first locs of the calls
	functions  atomic.Int32
}

// Add counts a call.
func (t *Timings) Add(function string, locs []string, d time.Duration) {
	weight := 1
	if d < fastCall {
		if rand.Uint32()%fastSample != 0 {
			return
		}
		weight = fastSample
	}
	found, ok := t.byFunction.Load(function)
	if !ok {
		if t.functions.Load() >= maxFunctions {
			return
		}
		t.functions.Add(1)
		found, _ = t.byFunction.LoadOrStore(strings.Clone(function), new(Runs))
	}
	runs, _ := found.(*Runs)
	h := runs.Of(ShardOf(nil, locs, false))
	for range weight {
		h.Add(d)
	}
}

// Activity returns the histograms.
func (t *Timings) Activity() []Activity {
	var report Report
	for key, value := range t.byFunction.Range {
		function, _ := key.(string)
		runs, _ := value.(*Runs)
		runs.AddTo(&report, function, nil)
	}
	return report.List()
}
