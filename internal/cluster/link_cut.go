package cluster

import (
	"errors"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// This file rescues the calls on a cut link: one that has stopped delivering, in either direction, although its member
// can be reached in another way. Such a member is never declared dead, so the calls would wait for the keepalive timeout.
//
// Each link is judged by the bytes that arrive on it. If only the outgoing direction is cut, the peer finds the link
// silent and stops sending heartbeats, so the incoming direction falls silent about 3 s later. Silence is counted in
// gossip ticks of about a second, and not in time, because this process may have been paused itself.

const (
	// cutTicks is how long a link receives nothing before it counts as cut. A paused member is suspect by then.
	cutTicks = 4

	// pauseTicks replaces cutTicks if the member may be paused. A retry could then fail, while waiting succeeds. It
	// exceeds the longest pause that a node survives.
	pauseTicks = 8

	// repeatedPauseWindow is how long after one silence of a member the next counts as a pause. Gossip does not suspect a
	// node again that has just refuted a suspicion, so the member's state says nothing about such a pause.
	repeatedPauseWindow = 20 * time.Second
)

// ErrCut is the cause of the failure of a request on a cut link, whether it was sent or still queued.
var ErrCut = errors.New("connection stopped responding before the response arrived")

// checkCutLinks fails the repeatable calls on cut links. A call is repeatable if its sender may send it again; the other
// calls keep waiting. It must be called once per tick. memberTable.mu must not be held.
func (c *Cluster) checkCutLinks() {
	var found cutLinks
	c.table.mu.Lock()
	for _, m := range c.table.members {
		m.jams.expire()
		for _, l := range m.links {
			l.countQuietTick()
		}
		for _, l := range m.links {
			if l != m.best.Load() {
				found.check(l, c.sender)
			}
		}
	}
	c.table.mu.Unlock()
	for _, name := range found.jammed {
		if c.node.LogThrottle.Allow("jammed " + name) {
			c.node.Log.Warn("connections to node keep getting stuck; calls prefer a relay", "peer_name", name)
		}
	}
	for _, l := range found.replaced {
		l.Peer.Link.Probe() // only the best link carries heartbeats, so another one is quiet even if it works
	}
	for _, l := range found.cut {
		l.Peer.AbandonRepeatable(rpcerr.New(rpcerr.Unavailable, rpcerr.ExecutedMaybe, "%w", ErrCut))
	}
}

// cutLinks is what one call of checkCutLinks has found.
type cutLinks struct {
	cut      []*Link
	replaced []*Link  // links that may still work
	jammed   []string // names of the members whose links are avoided from now on
}

// check judges a link other than its member's best. memberTable.mu must be held.
func (f *cutLinks) check(l *Link, s *sender) {
	m := l.member
	// If a silent link still receives nothing, a probe would keep the peer from noticing that only one direction works.
	if !l.silent || l.quietTicks == 0 {
		f.replaced = append(f.replaced, l)
	}
	if l.quietTicks < m.ticksUntilCut() || !s.hasRoute(m) {
		return
	}
	l.cut = true
	f.cut = append(f.cut, l)
	carriedCalls := l.uses.Load() > 0 // otherwise it may be a dial that its peer has abandoned
	if carriedCalls && !l.stuck && m.responds() {
		l.stuck = true
		if began := m.jams.add(); began {
			f.jammed = append(f.jammed, m.name)
		}
	}
}

// countQuietTick updates quietTicks. memberTable.mu must be held.
func (l *Link) countQuietTick() {
	received := l.Peer.Link.LastReceived()
	if received.Equal(l.lastReceived) {
		l.quietTicks++
		return
	}
	l.lastReceived = received
	l.quietTicks = 0
}

// responds reports whether heartbeats arrive on m's best link. With jitter, one tick may pass without any.
// memberTable.mu must be held.
func (m *Member) responds() bool {
	best := m.best.Load()
	return best != nil && best.quietTicks <= 1
}

// ticksUntilCut returns after how many quiet ticks a link to m counts as cut. memberTable.mu must be held.
func (m *Member) ticksUntilCut() int {
	// Gossip never suspects a node that is draining, so any state but Alive may hide a pause.
	mayBePaused := m.best.Load() != nil || m.state != gossip.Alive || m.silentAgain
	switch {
	case mayBePaused && !m.responds():
		return pauseTicks
	case m.PrefersRelay(): // if there is no relay, a retry would get the new link stuck before other calls could use it
		return pauseTicks
	}
	return cutTicks
}
