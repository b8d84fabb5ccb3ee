package registry

import (
	"maps"
	"math/bits"
	"slices"
	"sync/atomic"
	"time"
)

// Activity is documented at mpreg.Activity.
type Activity struct {
	Name   string   `json:"name"`
	Locs   []string `json:"locs"`
	Failed int64    `json:"failed"`
	Took   []int64  `json:"took"`
}

// histogram counts an offer's calls by duration. Every call updates it, so an update is one
// atomic addition to memory that no other offer shares.
type histogram struct {
	failed  atomic.Int64
	buckets [34]atomic.Int64 // bucket i counts durations of i significant bits, in microseconds
}

func (t *histogram) add(took time.Duration, err error) {
	if err != nil {
		t.failed.Add(1)
	}
	t.buckets[min(bits.Len64(uint64(max(took.Microseconds(), 0))), len(t.buckets)-1)].Add(1)
}

// Activity lists the offers that were called, sorted by name and locs.
func (r *Registry) Activity() []Activity {
	r.mu.RLock()
	defer r.mu.RUnlock()
	list := []Activity{}
	for _, name := range slices.Sorted(maps.Keys(r.offers)) {
		for _, o := range r.named(name) {
			var took []int64
			for i := range o.calls.buckets {
				if n := o.calls.buckets[i].Load(); n > 0 {
					took = append(took, make([]int64, i-len(took))...)
					took = append(took, n)
				}
			}
			if took != nil {
				list = append(list, Activity{Name: name, Locs: append([]string{}, o.Locs...), Failed: o.calls.failed.Load(), Took: took})
			}
		}
	}
	return list
}

// RecordCall adds a finished call to the offer's statistics.
func (o *Offer) RecordCall(took time.Duration, err error) {
	o.Fn.latency.add(took)
	o.calls.add(took, err)
}
