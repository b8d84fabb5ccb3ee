package cluster

import (
	"fmt"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

// This file handles links on which nothing happens. A silent link receives nothing, not even heartbeats, so the peer or
// the network may have failed. An unused link works, but neither gossip nor calls need it.

// markSilent makes calls avoid a member's links. The links stay open and are used again if they
// receive data. Pending calls keep waiting until the member is declared dead; see also checkCutLinks.
// memberTable.mu must be held.
func (c *Cluster) markSilent(id string, fx *effects) {
	m := c.table.members[id]
	if m == nil {
		return
	}
	m.gossipLink = nil
	for _, l := range m.links {
		l.silent = true
		l.Peer.MarkSilent()
	}
	fx.retired = append(fx.retired, m.chooseBest(c.node.ID)...)
	c.Leases.repeatReleases(m)
	if m.state == gossip.Dead {
		fx.aborted = append(fx.aborted, m.links...)
	}
}

// ActivityResumed makes a silent link usable again after it has received data. A cut link waits for gossip instead. Its
// peer may still send responses without receiving anything, but gossips only on a link on which it receives.
func (c *Cluster) ActivityResumed(l *Link) {
	c.table.mu.Lock()
	var fx effects
	if l.member != nil && !l.removed && !l.cut {
		fx = c.resume(l)
	}
	c.table.mu.Unlock()
	c.apply(fx)
}

// resume makes l usable again if it is silent. memberTable.mu must be held.
func (c *Cluster) resume(l *Link) effects {
	if !l.silent {
		return effects{}
	}
	l.silent = false
	return c.reselectLink(l.member, gossip.Lost) // Lost applies only if no usable link is left
}

// abortDead aborts a silent link to a member that was declared dead. The error names the member, because the address of
// an accepted connection does not.
func (c *Cluster) abortDead(l *Link) {
	c.table.mu.Lock()
	name := l.member.name
	c.table.mu.Unlock()
	l.session.Abort(fmt.Errorf("node %q stopped responding and was declared dead", name))
}

// linkIdleTimeout is how long a link must go without calls before retireUnused retires it.
const linkIdleTimeout = time.Minute

// retireUnused retires a link that neither node needs for gossip, once it is idle. memberTable.mu must be
// held.
func (t *memberTable) retireUnused(id string, fx *effects) {
	m := t.members[id]
	if m == nil {
		return
	}
	l := m.best.Load()
	if l == nil {
		return
	}
	if used := l.uses.Load(); used != l.lastUses || l.session.PendingCalls() > 0 {
		l.lastUses = used
		l.idleSince = time.Now()
		return
	}
	if time.Since(l.idleSince) < linkIdleTimeout {
		return
	}
	l.retired = true
	l.retireReason = wire.GoawayUnused
	fx.retired = append(append(fx.retired, l), m.chooseBest(t.node.ID)...)
	now := time.Since(t.epoch)
	switch other := m.best.Load(); other {
	case m.gossipLink: // the machine is up to date
	case nil:
		m.gossipLink = nil
		t.machine.LinkDown(now, id, gossip.Closed)
	default:
		m.gossipLink = other
		t.machine.LinkUp(now, id)
	}
}
