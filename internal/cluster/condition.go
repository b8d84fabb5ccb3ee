package cluster

import (
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/registry"
)

// condition is how much of its cluster a node reaches. Its atomics are cheap enough for every call, and up to one tick out of
// date. The other fields are guarded by Cluster.mu.
type condition struct {
	alone, outnumbered, incomplete, stalling atomic.Bool

	peersAlive atomic.Int64
	whole      int64 // peersAlive when the cluster was last complete
	forgotten  bool  // it is incomplete, although no failed member is listed any more
}

// Alone is like [Cluster.Isolated], but may be out of date.
func (c *Cluster) Alone() bool { return c.condition.alone.Load() }

// CutOff reports whether this node is isolated, or has recently lost most of its cluster.
func (c *Cluster) CutOff() bool { return c.Alone() || c.condition.outnumbered.Load() }

// MissesNodes reports whether this node is isolated, or any other has failed and is not replaced.
func (c *Cluster) MissesNodes() bool { return c.Alone() || c.condition.incomplete.Load() }

// Alive returns the number of nodes that this one reaches, including itself.
func (c *Cluster) Alive() int {
	if c.Alone() {
		return 1
	}
	return 1 + int(c.condition.peersAlive.Load())
}

// Stalling reports whether this node keeps pausing; see [gossip.Machine.Stalling].
func (c *Cluster) Stalling() bool { return c.condition.stalling.Load() }

// updateCondition runs after each event of the gossip machine. c.mu must be held.
func (c *Cluster) updateCondition(now time.Duration, fx *effects) {
	c.condition.alone.Store(c.isolated())
	stalling := c.machine.Stalling(now)
	fx.stalled = !c.condition.stalling.Swap(stalling) && stalling
}

// countFailures runs after membership events. It counts addresses, so that a restart makes up for a crash. c.mu must be held.
func (c *Cluster) countFailures() {
	failed := map[string]bool{c.node.URL(): false}
	for _, m := range c.members {
		address := m.ID
		if len(m.urls) > 0 {
			address = m.urls[0]
		}
		if _, seen := failed[address]; m.known && (m.state == gossip.Alive || !seen && m.state != gossip.Left) {
			failed[address] = m.state != gossip.Alive
		}
	}
	count := 0
	for _, f := range failed {
		count += toInt(f)
	}
	s, peers := &c.condition, int64(len(failed)-count-1)
	incomplete := count > 0 || s.incomplete.Load() && peers < s.whole // a partition may outlast the memory of its nodes
	if !incomplete {
		s.whole = peers
	}
	s.forgotten = incomplete && count == 0
	s.incomplete.Store(incomplete)
	s.outnumbered.Store(2*count > len(failed))
	s.peersAlive.Store(peers)
}

// HasPeerWith reports whether another node is alive and has all of the given resources.
func (c *Cluster) HasPeerWith(resources []string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range c.members {
		if m.known && m.state == gossip.Alive && registry.ContainsAll(m.offers.base().Resources, resources) {
			return true
		}
	}
	return false
}

// Shrunk returns the number of nodes that this one reaches, and how many there were before some were lost and then forgotten.
// Lost members that are still listed do not count as missing.
func (c *Cluster) Shrunk() (alive, whole int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := &c.condition
	if !s.forgotten {
		return 0, 0
	}
	return 1 + int(s.peersAlive.Load()), 1 + int(s.whole)
}
