package cluster

import (
	"cmp"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/departure"
	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

// departureRelays is the number of nodes whose catalogs list the departures (lost providers) of the whole cluster. If
// all nodes listed them, each departure would change every catalog.
const departureRelays = 3

// Follows implements [departure.Members]. It reports whether the given process is this node, or a member whose catalog
// is in the routing table. memberTable.mu must be held.
func (t *memberTable) Follows(id string, incarnation uint64) bool {
	if id == t.node.ID {
		return incarnation == t.ownIncarnation()
	}
	m := t.members[id]
	return m != nil && m.routed && m.gossipIncarnation == incarnation
}

// IsRelay implements [departure.Members]. The oldest departureRelays nodes are the relays. A node that joins never
// displaces one, so a relay has always had time to learn the departures that it lists. memberTable.mu must be held.
func (t *memberTable) IsRelay() bool {
	own := t.ownIncarnation()
	older := 0
	for id, m := range t.members {
		if m.callable() && cmp.Or(cmp.Compare(m.gossipIncarnation, own), strings.Compare(id, t.node.ID)) < 0 {
			older++
		}
		if older == departureRelays {
			return false
		}
	}
	return true
}

func (t *memberTable) ownIncarnation() uint64 {
	self, _ := t.machine.Member(t.node.ID)
	return uint64(self.Incarnation)
}

// asProvider identifies m in the record of departures. memberTable.mu must be held.
func (m *Member) asProvider() departure.Node {
	return departure.Node{ID: m.ID, Name: m.name, Incarnation: m.gossipIncarnation}
}

// MissingShards is [departure.Record.MissingShards], at a moment when the record and the routes agree.
func (c *Cluster) MissingShards(function, node string, required []string) map[string]departure.Departure {
	c.table.mu.Lock()
	defer c.table.mu.Unlock()
	return c.Departures.MissingShards(function, node, required)
}

// sendOutages notifies a joining node of the functions that have lost their providers, so that its errors can tell an
// outage from an unknown name.
func (c *Cluster) sendOutages(l *Link) {
	outages := c.Departures.Outages()
	if len(outages) == 0 {
		return
	}
	if encoded, err := wire.AppendCatalog(nil, &wire.Catalog{Departures: outages}); err == nil { // entries of valid catalogs always encode
		c.sendGossip(l, &wire.Gossip{Outages: string(encoded)})
	}
}

// learnOutages handles [wire.Gossip.Outages]. They only improve errors, so invalid ones are ignored.
func (c *Cluster) learnOutages(encoded string) {
	if catalog, err := wire.DecodeCatalog(encoded); err == nil {
		c.Departures.LearnOutages(catalog.Departures)
	}
}

// CatalogVersion returns a number that changes with the offers or the state of any node, including this one.
func (c *Cluster) CatalogVersion() uint64 {
	return c.Readiness.CatalogVersion() + c.Routes.LocalVersion()
}

// ForgetDepartures expires old departures, also in this node's catalog. Otherwise only the next event would.
func (c *Cluster) ForgetDepartures() {
	c.Departures.Forget()
	c.step(func(m *gossip.Machine, _ time.Duration) {
		c.announcer.checkDepartures()
		m.CompactLargest()
	})
}
