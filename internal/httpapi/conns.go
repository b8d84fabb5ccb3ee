package httpapi

import (
	"container/list"
	"context"
	"net"
	"net/http"
	"sync"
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

// connTracker follows the states of a server's connections.
type connTracker struct {
	mu      sync.Mutex
	busy    map[net.Conn]time.Time     // when a new connection was accepted; zero during a request
	idle    map[net.Conn]*list.Element // in order
	order   list.List                  // of net.Conn, longest idle first
	changed chan struct{}              // signaled by track, for the only caller of wait
}

func newConnTracker() *connTracker {
	return &connTracker{
		busy: make(map[net.Conn]time.Time), idle: make(map[net.Conn]*list.Element), changed: make(chan struct{}, 1),
	}
}

// track records the state of c. It returns the connection to close if too many are idle, or nil.
func (t *connTracker) track(c net.Conn, state http.ConnState) (excess net.Conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.remove(c)
	switch state {
	case http.StateNew:
		t.busy[c] = time.Now()
	case http.StateActive:
		t.busy[c] = time.Time{}
	case http.StateIdle:
		t.idle[c] = t.order.PushBack(c)
	case http.StateHijacked, http.StateClosed:
	}
	if len(t.idle) > maxIdleConns {
		excess, _ = t.order.Front().Value.(net.Conn)
		t.remove(excess)
	}
	select {
	case t.changed <- struct{}{}:
	default:
	}
	return excess
}

func (t *connTracker) remove(c net.Conn) {
	delete(t.busy, c)
	if e := t.idle[c]; e != nil {
		t.order.Remove(e)
		delete(t.idle, c)
	}
}

// wait blocks until no request is in progress and no connection younger than grace has yet to send one, or
// until ctx is done.
func (t *connTracker) wait(ctx context.Context, grace time.Duration) {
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
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, accepted := range t.busy {
		if accepted.IsZero() {
			return nil, true
		}
		if left := grace - time.Since(accepted); left > 0 {
			return time.After(left), true
		}
	}
	return nil, false
}
