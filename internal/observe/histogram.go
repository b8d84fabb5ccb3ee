package observe

import (
	"maps"
	"math/bits"
	"strings"
	"sync/atomic"
	"time"
)

// maxShards limits the shards of one registration that are counted separately.
const maxShards = 1024

// Runs counts the finished calls of a registration by shard and duration. Every call updates it, so an update is
// one atomic addition to memory that no other registration shares, nor, under load, another processor. The zero value
// is ready, and safe for concurrent use.
type Runs struct {
	rest   Histogram                             // calls without a shard, or beyond maxShards
	shards atomic.Pointer[map[string]*Histogram] // copied on write
}

// A Histogram counts calls by duration.
type Histogram struct {
	failed [outcomeCount]atomic.Int64
	late   [outcomeCount]atomic.Int64 // calls that succeeded after their caller had stopped waiting

	buckets Striped[buckets]
}

// In buckets, element i counts durations of i significant bits, in microseconds.
type buckets [34]atomic.Int64

// Add counts a finished call.
func (h *Histogram) Add(d time.Duration) {
	b := h.buckets.Local()
	count := &b[min(bits.Len64(uint64(max(d.Microseconds(), 0))), len(b)-1)]
	before := count.Load()
	if count.Add(1) != before+1 {
		h.buckets.Spread()
	}
}

// MarkFailed notes that a call that was just added has failed.
func (h *Histogram) MarkFailed(o Outcome) { h.failed[o].Add(1) }

// MarkLate notes that a call that was just added has succeeded after its caller had stopped waiting.
func (h *Histogram) MarkLate(o Outcome) { h.late[o].Add(1) }

// Of returns the histogram for the calls of a shard, which may be empty.
func (r *Runs) Of(shard string) *Histogram {
	if shard == "" {
		return &r.rest
	}
	return r.ofShard(shard)
}

func (r *Runs) ofShard(shard string) *Histogram {
	for {
		current := r.shards.Load()
		var shards map[string]*Histogram
		if current != nil {
			shards = *current
		}
		if h := shards[shard]; h != nil {
			return h
		}
		if len(shards) >= maxShards {
			return &r.rest
		}
		next := map[string]*Histogram{strings.Clone(shard): new(Histogram)}
		maps.Copy(next, shards)
		r.shards.CompareAndSwap(current, &next)
	}
}

// AddTo adds the calls of a registration to a report.
func (r *Runs) AddTo(report *Report, function string, locs []string) {
	r.rest.addTo(report, Target{Function: function, Locs: locs})
	if shards := r.shards.Load(); shards != nil {
		for shard, h := range *shards {
			h.addTo(report, Target{Function: function, Locs: locs, Shard: shard})
		}
	}
}

func (h *Histogram) addTo(report *Report, t Target) {
	// Subsets are counted last and read first, so that none exceeds its whole.
	var failed, late Outcomes
	for o := range outcomeCount {
		failed[o] = h.failed[o].Load()
		late[o] = h.late[o].Load()
	}
	var took [len(buckets{})]int64
	used := 0
	for b := range h.buckets.All() {
		for i := range took {
			took[i] += b[i].Load()
			if took[i] > 0 {
				used = max(used, i+1)
			}
		}
	}
	if used == 0 {
		return
	}
	report.Add(t, func(a *Activity) {
		a.Canceled += failed[Canceled]
		for o := range outcomeCount {
			a.Failed += failed[o]
			a.Late += late[o]
			a.RunOutcomes[o] += failed[o] + late[o]
		}
		a.Took = append(a.Took, make([]int64, max(used-len(a.Took), 0))...)
		for i, n := range took[:used] {
			a.Took[i] += n
		}
	})
}
