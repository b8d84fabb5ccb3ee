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

// Forwarded counts the calls that a node has sent to others, by how long their responses took. The zero value is ready, and safe
// for concurrent use.
type Forwarded struct {
	byFunction sync.Map // of *Runs, whose shards are the first locs of the calls
	functions  atomic.Int32
}

// Add counts a call that has succeeded.
func (f *Forwarded) Add(function string, locs []string, d time.Duration) {
	weight := 1
	if d < fastCall {
		if rand.Uint32()%fastSample != 0 {
			return
		}
		weight = fastSample
	}
	found, ok := f.byFunction.Load(function)
	if !ok {
		if f.functions.Load() >= maxFunctions {
			return
		}
		f.functions.Add(1)
		found, _ = f.byFunction.LoadOrStore(strings.Clone(function), new(Runs))
	}
	runs, _ := found.(*Runs)
	h := runs.Of(ShardOf(nil, locs, false))
	for range weight {
		h.Add(d)
	}
}

// Activity returns the histograms.
func (f *Forwarded) Activity() []Activity {
	var report Report
	for key, value := range f.byFunction.Range {
		function, _ := key.(string)
		runs, _ := value.(*Runs)
		runs.AddTo(&report, function, nil)
	}
	return report.List()
}
