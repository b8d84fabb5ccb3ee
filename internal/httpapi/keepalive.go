package httpapi

import "time"

// A keepalive calls a function after each interval in which it was not paused. The function never runs
// during a pause, so it can share a response with the keepalive's owner. A nil keepalive does nothing.
// The methods are not safe for concurrent use.
type keepalive struct {
	interval time.Duration
	timer    *time.Timer
	halt     chan struct{} // received by the timer's goroutine between beats
	paused   bool
}

// newKeepalive starts a keepalive. The caller must pause it in the end.
func newKeepalive(interval time.Duration, beat func()) *keepalive {
	h := &keepalive{interval: interval, halt: make(chan struct{})}
	h.timer = time.AfterFunc(interval, func() {
		for {
			beat()
			select {
			case <-time.After(interval):
			case <-h.halt:
				return
			}
		}
	})
	return h
}

// pause stops the keepalive, and waits for a beat in progress.
func (h *keepalive) pause() {
	if h == nil || h.paused {
		return
	}
	h.paused = true
	if !h.timer.Stop() {
		h.halt <- struct{}{}
	}
}

// resume starts a new interval after a pause.
func (h *keepalive) resume() {
	if h != nil {
		h.paused = false
		h.timer.Reset(h.interval)
	}
}
