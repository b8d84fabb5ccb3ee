package cluster

import (
	"sync/atomic"
	"time"
)

const (
	// stuckWindow is the time within which another stuck link suggests that the path is at fault.
	stuckWindow = time.Minute

	// relayPeriod is how long calls then prefer a relay.
	relayPeriod = 2 * time.Minute
)

// stuckLinks tracks a member's stuck links: those that were cut while a new link worked. On a path that drops large
// packets, every link gets stuck at its first large message, and holds all calls for seconds. A relay takes another
// path.
type stuckLinks struct {
	last   time.Time   // when a link last got stuck, or calls returned to the links; guarded by memberTable.mu
	minSeq uint64      // [Link.seq] of the link that replaced it; older ones shared its fault; guarded by memberTable.mu
	began  bool        // calls have preferred a relay before; guarded by memberTable.mu
	active atomic.Bool // calls prefer a relay; they read it without the lock
}

// add records a stuck link, and reports whether calls prefer a relay for the first time.
func (s *stuckLinks) add() (first bool) {
	repeated := time.Since(s.last) < stuckWindow
	s.last = time.Now()
	if !repeated {
		return false
	}
	s.active.Store(true)
	first = !s.began
	s.began = true
	return first
}

// reset forgets the stuck links, because one of them has recovered.
func (s *stuckLinks) reset() {
	s.last, s.minSeq = time.Time{}, 0
	s.active.Store(false)
}

// expire lets calls use the member's links again after relayPeriod. If the fault lasts, one stuck link then suffices.
func (s *stuckLinks) expire() {
	if s.active.Load() && time.Since(s.last) >= relayPeriod {
		s.active.Store(false)
		s.last = time.Now()
	}
}
