package cluster

import (
	"cmp"
	"strings"

	"github.com/mpreg/mpreg/internal/departure"
	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

// departureRelays is the number of nodes that list all departures. If every node did, each would change every catalog.
const departureRelays = 3

// memberView implements [departure.Members]. Cluster.mu is held whenever the record uses it.
type memberView struct{ c *Cluster }

// Follows implements [departure.Members].
func (v memberView) Follows(id string, incarnation uint64) bool {
	if id == v.c.node.ID {
		return incarnation == v.ownIncarnation()
	}
	m := v.c.members[id]
	return m != nil && m.routed && m.gossipIncarnation == incarnation
}

// IsRelay reports whether this node is among the oldest departureRelays. Nodes that join never displace them, so a
// relay always has had the time to learn what it relays.
func (v memberView) IsRelay() bool {
	own, older := v.ownIncarnation(), 0
	for id, m := range v.c.members {
		if m.callable() && cmp.Or(cmp.Compare(m.gossipIncarnation, own), strings.Compare(id, v.c.node.ID)) < 0 {
			older++
		}
		if older == departureRelays {
			return false
		}
	}
	return true
}

func (v memberView) ownIncarnation() uint64 {
	self, _ := v.c.machine.Member(v.c.node.ID)
	return uint64(self.Incarnation)
}

// asProvider identifies m in the record of departures. Cluster.mu must be held.
func (m *Member) asProvider() departure.Node {
	return departure.Node{ID: m.ID, Name: m.name, Incarnation: m.gossipIncarnation}
}

// recordState updates the departures after an event about m, before its catalog is dropped. c.mu must be held.
func (c *Cluster) recordState(m *Member) {
	switch {
	case m.callable():
		c.Departures.NodeLive(m.asProvider())
	case m.routed:
		cause := wire.NodeDied
		if m.state == gossip.Left {
			cause = wire.NodeLeft
		}
		c.Departures.NodeGone(m.asProvider(), cause, m.offers.all(), func() { c.removeRoutes(m) })
	case m.state == gossip.Left:
		c.Departures.NodeNotDead(m.ID)
	}
	c.dirty = c.dirty || c.Departures.NeedsAnnouncement()
}

// MissingShards is [departure.Record.MissingShards], at a moment when the record and the routes agree.
func (c *Cluster) MissingShards(function, node string, required []string) map[string]departure.Departure {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.Departures.MissingShards(function, node, required)
}

// sendOutages tells a node that joins which providers have gone.
func (l *Link) sendOutages() {
	outages := l.cluster.Departures.Outages()
	if len(outages) == 0 {
		return
	}
	if encoded, err := wire.AppendCatalog(nil, &wire.Catalog{Absences: outages}); err == nil { // they came from valid catalogs
		l.sendGossip(&wire.Gossip{Outages: string(encoded)})
	}
}

// learnOutages handles [wire.Gossip.Outages]. They only improve errors, so invalid ones are ignored.
func (l *Link) learnOutages(encoded string) {
	if catalog, err := wire.DecodeCatalog(encoded); err == nil {
		l.cluster.Departures.LearnOutages(catalog.Absences)
	}
}
