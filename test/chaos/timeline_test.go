package chaos_test

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"
)

// forever is the end of an outage that has not ended.
const forever = time.Duration(math.MaxInt64 / 2)

// An outage is a period in which a node, or one function on it, cannot be relied on.
type outage struct {
	node     int
	function *function // nil for the whole node
	from, to time.Duration
}

// A timeline records the faults of a run. Times count from its start. It is safe for concurrent use.
type timeline struct {
	start time.Time

	mu       sync.Mutex
	log      []string
	events   []time.Duration // when each line was logged
	outages  []outage
	starting map[int]bool // the nodes that run, but are not ready yet
}

func newTimeline() *timeline { return &timeline{start: time.Now(), starting: make(map[int]bool)} }

func (tl *timeline) now() time.Duration { return time.Since(tl.start) }

// logf records an event.
func (tl *timeline) logf(format string, args ...any) {
	tl.mu.Lock()
	defer tl.mu.Unlock()
	tl.events = append(tl.events, tl.now())
	tl.log = append(tl.log, fmt.Sprintf("%v: ", tl.now())+fmt.Sprintf(format, args...))
}

// beginOutage records that a node, or only f on it, is out of service from now on.
func (tl *timeline) beginOutage(node int, f *function) {
	tl.addOutage(outage{node, f, tl.now(), forever})
}

func (tl *timeline) addOutage(o outage) {
	tl.mu.Lock()
	defer tl.mu.Unlock()
	tl.outages = append(tl.outages, o)
}

// started records that a node runs again. Its outage lasts until it is ready.
func (tl *timeline) started(node int) {
	tl.mu.Lock()
	defer tl.mu.Unlock()
	tl.starting[node] = true
}

// endOutage ends the outage of a whole node.
func (tl *timeline) endOutage(node int) {
	tl.mu.Lock()
	defer tl.mu.Unlock()
	delete(tl.starting, node)
	for i := range tl.outages {
		if o := &tl.outages[i]; o.node == node && o.function == nil {
			o.to = min(o.to, tl.now())
		}
	}
}

// unreliable reports whether a node, or f on it, was out of service at any time of a period.
func (tl *timeline) unreliable(node int, f *function, from, to time.Duration) bool {
	tl.mu.Lock()
	defer tl.mu.Unlock()
	return slices.ContainsFunc(tl.outages, func(o outage) bool {
		return o.node == node && (o.function == nil || o.function == f) && o.from <= to && from < o.to
	})
}

// stopped reports whether an outage of a whole node began during a period.
func (tl *timeline) stopped(node int, from, to time.Duration) bool {
	tl.mu.Lock()
	defer tl.mu.Unlock()
	return slices.ContainsFunc(tl.outages, func(o outage) bool {
		return o.node == node && o.function == nil && from <= o.from && o.from <= to
	})
}

// ready reports whether a node is in service now.
func (tl *timeline) ready(node int) bool { return !tl.unreliable(node, nil, tl.now(), tl.now()) }

// running reports whether a node is in service or starting now.
func (tl *timeline) running(node int) bool {
	tl.mu.Lock()
	starting := tl.starting[node]
	tl.mu.Unlock()
	return starting || tl.ready(node)
}

// eventful reports whether anything was logged during a period.
func (tl *timeline) eventful(from, to time.Duration) bool {
	tl.mu.Lock()
	defer tl.mu.Unlock()
	return slices.ContainsFunc(tl.events, func(at time.Duration) bool { return from <= at && at <= to })
}

func (tl *timeline) String() string {
	tl.mu.Lock()
	defer tl.mu.Unlock()
	return "faults:\n  " + strings.Join(tl.log, "\n  ")
}
