package registry

import (
	"maps"
	"math/bits"
	"slices"
	"sync/atomic"
	"time"
)

// Activity mirrors mpreg.Activity.
type Activity struct {
	Name   string   `json:"name"`
	Locs   []string `json:"locs"`
	Failed int64    `json:"failed"`
	Took   []int64  `json:"took"`
}

// Activity returns the statistics of the offers that were called, in the order of
// [Registry.Functions].
func (r *Registry) Activity() []Activity {
	r.mu.RLock()
	defer r.mu.RUnlock()
	list := []Activity{}
	for _, name := range slices.Sorted(maps.Keys(r.offers)) {
		for _, o := range r.named(name) {
			var buckets []int64
			for i := range o.calls.buckets {
				if n := o.calls.buckets[i].Load(); n > 0 {
					buckets = append(buckets, make([]int64, i-len(buckets))...)
					buckets = append(buckets, n)
				}
			}
			if buckets != nil {
				list = append(list, Activity{
					Name: name, Locs: append([]string{}, o.Locs...), Failed: o.calls.failed.Load(), Took: buckets,
				})
			}
		}
	}
	return list
}

// RecordCall adds a finished call to the offer's statistics.
func (o *Offer) RecordCall(d time.Duration, err error) {
	o.Fn.latency.Add(d)
	o.calls.add(d, err)
}

// histogram counts an offer's calls by duration. Every call updates it, so an update is one atomic
// addition to memory that no other offer shares.
type histogram struct {
	failed  atomic.Int64
	buckets [34]atomic.Int64 // bucket i counts durations of i significant bits, in microseconds
}

func (h *histogram) add(d time.Duration, err error) {
	if err != nil {
		h.failed.Add(1)
	}
	h.buckets[min(bits.Len64(uint64(max(d.Microseconds(), 0))), len(h.buckets)-1)].Add(1)
}
