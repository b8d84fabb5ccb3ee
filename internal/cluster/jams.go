package cluster

import (
	"sync/atomic"
	"time"
)

const (
	// jamWindow is the time within which another stuck link suggests that the path is at fault.
	jamWindow = time.Minute

	// jamPeriod is how long calls then prefer a relay.
	jamPeriod = 2 * time.Minute
)

// jams tracks a member's stuck links: those that were cut while a new link worked. On a path that drops large packets,
// every link gets stuck at its first large message, and holds all calls for seconds. A relay takes another path.
type jams struct {
	last   time.Time   // when a link last got stuck, or calls returned to the links; guarded by memberTable.mu
	began  bool        // calls have preferred a relay before; guarded by memberTable.mu
	active atomic.Bool // calls prefer a relay; they read it without the lock
}

// add records a stuck link, and reports whether calls prefer a relay for the first time.
func (j *jams) add() (first bool) {
	repeated := time.Since(j.last) < jamWindow
	j.last = time.Now()
	if !repeated {
		return false
	}
	j.active.Store(true)
	first = !j.began
	j.began = true
	return first
}

// expire lets calls use the member's links again after jamPeriod. If the fault lasts, one stuck link then suffices.
func (j *jams) expire() {
	if j.active.Load() && time.Since(j.last) >= jamPeriod {
		j.active.Store(false)
		j.last = time.Now()
	}
}
