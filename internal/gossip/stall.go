package gossip

import "time"

const (
	// stallGap is the time without any message that shows a stall. Each peer sends one per tick.
	stallGap = tickInterval * 3 / 2

	// stallWindow is how long a stall is remembered.
	stallWindow = time.Minute
)

// stalls tracks the pauses of the local process or its network.
type stalls struct {
	receivedAt time.Duration // of the last message, or of the first link
	forgetAt   time.Duration // the latest stall
	until      time.Duration // Stalling is true before
}

// Stalling reports whether this node's process or network has recently paused more than once.
func (m *Machine) Stalling(now time.Duration) bool { return now < m.stalls.until }

// checkStall runs when a message arrives. The silence of a sole peer may be that peer's fault, so it counts only if the
// local timer was late too.
func (m *Machine) checkStall() {
	s := &m.stalls
	if m.now-s.receivedAt > stallGap && (len(m.links.sorted) > 1 || m.now < m.degradedUntil) {
		repeated := m.now < s.forgetAt
		s.forgetAt = m.now + stallWindow
		if repeated {
			s.until = s.forgetAt
		}
	}
	s.receivedAt = m.now
}
