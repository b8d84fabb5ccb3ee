package flow

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

// Without a history, a series of short streams would spend most of its time growing windows. That takes a few round trips, so
// a window is kept until they would be a small part of the time since.
const (
	minHistoryTTL     = time.Second
	historyRoundTrips = 50
	maxHistory        = 32
)

// An Estimate is what a stream has learned about its path and its reader. The zero value is nothing.
type Estimate struct {
	size      Amount
	roundTrip time.Duration
}

// History passes the window of a stream that has completed to the next stream of the same function on the same
// connection, and the round trip to all later ones. The zero value is empty. It is safe for concurrent use.
type History struct {
	mu        sync.Mutex
	records   []record      // oldest first
	roundTrip time.Duration // the shortest that a stream has measured; 0 if none has
}

type record struct {
	function string
	estimate Estimate
	expires  time.Time
}

// Put records the estimate of a stream that was read to its end.
func (h *History) Put(function string, e Estimate) {
	if e == (Estimate{}) {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if e.roundTrip > 0 {
		h.roundTrip = min(e.roundTrip, cmp.Or(h.roundTrip, maxRoundTrip))
	}
	if len(h.records) == maxHistory {
		h.records = slices.Delete(h.records, 0, 1)
	}
	ttl := max(minHistoryTTL, historyRoundTrips*h.roundTrip)
	h.records = append(h.records, record{function, e, time.Now().Add(ttl)})
}

// Take removes and returns a recent estimate for the function. Its window goes to one stream only, so that a single fast
// reader does not give large windows to many slow ones.
func (h *History) Take(function string) Estimate {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i, r := range slices.Backward(h.records) {
		if r.function == function && time.Now().Before(r.expires) {
			h.records = slices.Delete(h.records, i, i+1)
			return r.estimate
		}
	}
	return Estimate{roundTrip: h.roundTrip}
}
