package cluster

import (
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/registry"
)

// CutOff reports whether this node is isolated, or has recently lost most of its cluster. Other nodes may then run calls
// that it cannot. It is cheap enough for every call, and up to one tick out of date.
func (c *Cluster) CutOff() bool { return c.cutOff.Load() }

// MissesNodes is like CutOff, but also true if any node has failed, until a node joins while none is listed as failed.
func (c *Cluster) MissesNodes() bool { return c.cutOff.Load() || c.anyFailed.Load() }

// Alive returns the number of nodes that this one considers alive, including itself.
func (c *Cluster) Alive() int { return 1 + int(c.peersAlive.Load()) }

// Stalling reports whether this node keeps pausing; see [gossip.Machine.Stalling].
func (c *Cluster) Stalling() bool { return c.stalling.Load() }

// updateCondition runs after each event of the gossip machine. c.mu must be held.
func (c *Cluster) updateCondition(now time.Duration, fx *effects) {
	c.cutOff.Store(c.outnumbered || c.isolated())
	stalling := c.machine.Stalling(now)
	fx.stalled = !c.stalling.Swap(stalling) && stalling
}

// countFailures runs after membership events. It counts addresses, so that a restart makes up for a crash. c.mu must be held.
func (c *Cluster) countFailures(joined bool) {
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
	c.outnumbered = 2*count > len(failed)
	c.peersAlive.Store(int32(len(failed) - count - 1)) //nolint:gosec // the number of members is limited
	if count > 0 || joined {                           // a partition may outlast the memory of its nodes
		c.anyFailed.Store(count > 0)
	}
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
