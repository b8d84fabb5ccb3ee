package registry

import (
	"time"

	"github.com/mpreg/mpreg/internal/observe"
)

// AddRuns adds the finished calls of all offers to a report.
func (r *Registry) AddRuns(report *observe.Report) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for name, offers := range r.offers {
		for o := range offers.All() {
			o.calls.AddTo(report, name, o.Locs)
		}
	}
}

// RecordRejection notes the time that it took to reject a call, which is not counted as one that ran.
func (o *Offer) RecordRejection(d time.Duration) { o.Fn.latency.Add(d) }

// RecordCall adds a finished call to the offer's statistics, and returns the histogram that counts it. shard may be
// empty.
func (o *Offer) RecordCall(d time.Duration, shard string) *observe.Histogram {
	o.Fn.latency.Add(d)
	h := o.calls.Of(shard)
	h.Add(d)
	return h
}
