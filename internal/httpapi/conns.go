package httpapi

import (
	"cmp"
	"context"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// idleTimeout is how long a connection stays open between requests. It exceeds the 600 s for which the most
// patient common load balancer pools one: if the node closed first, a call sent at that moment would fail.
const idleTimeout = 620 * time.Second

// maxIdleConns keeps callers that abandon their connections from using up the node's file descriptors.
// Beyond it, the connection that has been idle longest is closed.
const maxIdleConns = 10_000

// firstRequestGrace is how long after accepting a connection a stopping server waits for its first
// request. It is short because clients also open connections that they never use.
const firstRequestGrace = 250 * time.Millisecond

// idleStripes is the number of counters among which the idle connections are divided.
const idleStripes = 64

// connTracker follows the states of a server's connections. Every request changes a state twice, so that writes
// only to the connection's own record and to one stripe of the count.
type connTracker struct {
	started time.Time
	conns   sync.Map // of net.Conn to *trackedConn
	open    atomic.Int64
	next    atomic.Uint32 // the stripe of the latest connection

	waiting atomic.Bool   // wait has been called
	changed chan struct{} // signaled by track, for the only caller of wait

	idle [idleStripes]struct {
		_ [120]byte // keeps the counters in different cache lines
		n atomic.Int64
	}

	mu     sync.Mutex   // serializes evictions
	oldest []idlePeriod // as of the latest scan, longest idle first; later periods are all younger
}

// The states of a trackedConn that is not idle. That of an idle one is the positive time at which it became so.
const (
	connNew = -iota
	connActive
	connGone // evicted, hijacked or closed
)

type trackedConn struct {
	conn     net.Conn
	accepted time.Time
	stripe   *atomic.Int64 // counts the connection while it is idle
	state    atomic.Int64
}

// An idlePeriod lasts as long as the state of conn equals since.
type idlePeriod struct {
	conn  *trackedConn
	since int64
}

func newConnTracker() *connTracker {
	return &connTracker{started: time.Now(), changed: make(chan struct{}, 1)}
}

// track records the state of c. It returns the connection to close if too many are idle, or nil. Calls for the
// same connection must not overlap.
func (t *connTracker) track(c net.Conn, state http.ConnState) (excess net.Conn) {
	tracked := t.record(c)
	switch state {
	case http.StateNew:
	case http.StateActive:
		tracked.setState(connActive)
	case http.StateIdle:
		tracked.setState(int64(time.Since(t.started)) + 1)
		excess = t.evict()
	case http.StateHijacked, http.StateClosed:
		tracked.setState(connGone)
		t.conns.Delete(c)
		t.open.Add(-1)
	}
	if t.waiting.Load() {
		signal(t.changed)
	}
	return excess
}

// record returns the record of c, which it adds if there is none.
func (t *connTracker) record(c net.Conn) *trackedConn {
	value, _ := t.conns.Load(c)
	tracked, ok := value.(*trackedConn)
	if !ok {
		tracked = &trackedConn{conn: c, accepted: time.Now(), stripe: &t.idle[t.next.Add(1)%idleStripes].n}
		t.conns.Store(c, tracked)
		t.open.Add(1)
	}
	return tracked
}

// all yields the records of the open connections.
func (t *connTracker) all(yield func(*trackedConn) bool) {
	t.conns.Range(func(_, value any) bool {
		tracked, _ := value.(*trackedConn)
		return yield(tracked)
	})
}

func (c *trackedConn) setState(state int64) {
	if c.state.Swap(state) > 0 {
		c.stripe.Add(-1)
	}
	if state > 0 {
		c.stripe.Add(1)
	}
}

// tooManyIdle reports whether the idle connections exceed their limit. t.mu must be held, or the sum could include an
// eviction but miss the connection that caused it.
func (t *connTracker) tooManyIdle() bool {
	var n int64
	for i := range t.idle {
		n += t.idle[i].n.Load()
	}
	return n > maxIdleConns
}

// evict returns the connection that has been idle longest and stops counting it, if too many are idle.
func (t *connTracker) evict() net.Conn {
	if t.open.Load() <= maxIdleConns {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for t.tooManyIdle() {
		if len(t.oldest) == 0 {
			t.oldest = t.idlePeriods()
			continue
		}
		period := t.oldest[0]
		t.oldest[0] = idlePeriod{}
		t.oldest = t.oldest[1:]
		if period.conn.state.CompareAndSwap(period.since, connGone) {
			period.conn.stripe.Add(-1)
			return period.conn.conn
		}
	}
	return nil
}

// idlePeriods returns the current idle periods, longest first.
func (t *connTracker) idlePeriods() (periods []idlePeriod) {
	for tracked := range t.all {
		if since := tracked.state.Load(); since > 0 {
			periods = append(periods, idlePeriod{tracked, since})
		}
	}
	slices.SortFunc(periods, func(a, b idlePeriod) int { return cmp.Compare(a.since, b.since) })
	return periods
}

// wait blocks until no request is in progress and no connection younger than grace has yet to send one, or
// until ctx is done.
func (t *connTracker) wait(ctx context.Context, grace time.Duration) {
	t.waiting.Store(true)
	for ctx.Err() == nil {
		expired, ok := t.findBusy(grace)
		if !ok {
			return
		}
		select {
		case <-t.changed:
		case <-expired:
		case <-ctx.Done():
		}
	}
}

// findBusy reports whether there is a connection to wait for. If it is a new one, expired marks the end
// of its grace period.
func (t *connTracker) findBusy(grace time.Duration) (expired <-chan time.Time, ok bool) {
	for tracked := range t.all {
		switch tracked.state.Load() {
		case connActive:
			return nil, true
		case connNew:
			if left := grace - time.Since(tracked.accepted); left > 0 {
				return time.After(left), true
			}
		}
	}
	return nil, false
}
