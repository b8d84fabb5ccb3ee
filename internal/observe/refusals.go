package observe

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
)

// refusalGap ends a series of refusals.
const refusalGap = 30 * time.Second

// A Refusal is the latest of a series of callers that were turned away for one reason.
type Refusal struct {
	Reason   string // one of a fixed set
	Cause    string // fit for anyone who may read the node's status
	Function string // empty if they had not made a call yet
	Host     string
	OwnFault bool // the node is at fault, and not the caller

	Count       int
	First, Last time.Time
}

// Refusals holds the latest series for each reason. The zero value is ready, and safe for concurrent use.
type Refusals struct {
	mu       sync.Mutex
	byReason map[string]Refusal
}

// Add records a refusal. It sets the count and the times.
func (rs *Refusals) Add(r Refusal) {
	r.Cause = shorten(r.Cause, maxMessageBytes)
	r.Last = time.Now()
	rs.mu.Lock()
	defer rs.mu.Unlock()
	before := rs.byReason[r.Reason]
	if r.Last.Sub(before.Last) > refusalGap {
		before = Refusal{First: r.Last}
	}
	r.First = before.First
	r.Count = before.Count + 1
	if rs.byReason == nil {
		rs.byReason = make(map[string]Refusal)
	}
	rs.byReason[r.Reason] = r
}

// Current returns the series that have not ended, sorted by reason.
func (rs *Refusals) Current() []Refusal {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	list := slices.SortedFunc(maps.Values(rs.byReason), func(a, b Refusal) int { return cmp.Compare(a.Reason, b.Reason) })
	return slices.DeleteFunc(list, func(r Refusal) bool { return time.Since(r.Last) > refusalGap })
}
