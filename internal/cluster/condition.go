package cluster

import (
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/registry"
)

// CutOff reports whether this node is isolated, or has recently lost most of its cluster. Other nodes may then run calls
// that it cannot. It is cheap enough for every call, and up to one tick out of date.
func (c *Cluster) CutOff() bool { return c.cutOff.Load() }

// Stalling reports whether this node keeps pausing; see [gossip.Machine.Stalling].
func (c *Cluster) Stalling() bool { return c.stalling.Load() }

// updateCondition runs after each event of the gossip machine. c.mu must be held.
func (c *Cluster) updateCondition(now time.Duration, fx *effects) {
	c.cutOff.Store(c.outnumbered || c.isolated())
	stalling := c.machine.Stalling(now)
	fx.stalled = !c.stalling.Swap(stalling) && stalling
}

// isOutnumbered reports whether most nodes are dead. The runs of a node that keeps crashing count once. c.mu must be held.
func (c *Cluster) isOutnumbered() bool {
	live := 1
	dead := make(map[string]bool)
	for _, m := range c.members {
		switch {
		case m.callable():
			live++
		case m.known && m.state == gossip.Dead && len(m.urls) > 0:
			dead[m.urls[0]] = true
		}
	}
	return len(dead) > live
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
