package cluster

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

// A node learns of a loss in three ways. It sees a member die or leave. A member's catalog lists the exits of that
// member's workers, which would otherwise look like withdrawals. And the catalogs of the oldest nodes list all losses,
// for nodes that start later. A wildcard waits for all catalogs, so it sees those too.

// lossRelays is the number of nodes that list all losses. If every node did, each loss would change every catalog.
const lossRelays = 3

// recordLoss updates the losses after an event about m, before its catalog is dropped. A member that leaves retires
// no shard of a dead one: a rolling restart must not hide that its replica has died. c.mu must be held.
func (c *Cluster) recordLoss(m *Member) {
	info, _ := c.machine.Member(m.ID)
	key := lossKey{m.ID, uint64(info.Incarnation)}
	if m.state != gossip.Dead {
		c.lost.demote(m.ID)
	}
	switch {
	case m.callable() && c.lost.catalogs[key] != nil: // it was only unreachable
		c.lost.remove(key)
	case !m.callable() && m.routed:
		c.recordDeparture(m, key)
	}
	c.lost.expire()
	c.dirty = c.dirty || len(c.lost.changes) > 0 || c.relayRoleChanged()
}

// recordDeparture keeps the catalog of a member that has died or left. c.mu must be held.
func (c *Cluster) recordDeparture(m *Member, key lossKey) {
	catalog := m.offers.all()
	offers := removedOffers(catalog, emptyCatalog)
	loss := Loss{Crashed: true, node: m.name, cause: wire.NodeDied, since: time.Now()}
	if m.state == gossip.Left {
		loss.Crashed = false
		loss.cause = wire.NodeLeft
		// A replica makes the loss moot: if that goes away too, it has its own.
		c.removeRoutes(m)
		offers = slices.DeleteFunc(offers, func(o wire.OfferKey) bool {
			return c.IsProvided(o.Name, slices.Concat(o.Locs, catalog.Resources))
		})
	}
	c.lost.add(key, newLostCatalog(loss, offers, catalog.Resources))
}

// IsProvided reports whether a live node offers a function with all of locs.
func (c *Cluster) IsProvided(function string, locs []string) bool {
	local, _ := c.offers.Match(function, locs)
	provided := local != nil
	c.Routes.EachMatch(function, locs, "", func(_, _ []string) bool {
		provided = true
		return false
	})
	return provided
}

// recordLocalChange updates the losses with a change of this node's catalog. c.mu must be held.
func (c *Cluster) recordLocalChange(before *wire.Catalog, change *wire.Delta, vacated []wire.OfferKey) {
	exited := make(offerSet)
	exited.add(vacated)
	c.lost.retireChanged(before, change, exited)
	withdrawsShard := func(o wire.OfferKey) bool {
		return len(o.Locs)+len(before.Resources) > 0 && !exited.has(o.Name, o.Locs)
	}
	if !containsAll(c.resources, before.Resources) || slices.ContainsFunc(change.Removed, withdrawsShard) {
		c.lost.withdrawnAt = time.Now()
	}
	if len(vacated) == 0 {
		return
	}
	// This is recorded even if another node has a replica, whose worker may be exiting at the same time.
	if lost := c.lostWorkers(vacated); len(lost.offers) > 0 {
		c.lost.lastSerial = max(c.lost.lastSerial, uint64(time.Now().UnixMicro())) + 1 // above any incarnation
		c.lost.add(lossKey{c.node.ID, c.lost.lastSerial}, lost)
	}
}

// lostWorkers returns the loss of offers whose last workers on this node have just exited.
func (c *Cluster) lostWorkers(vacated []wire.OfferKey) *lostCatalog {
	return newLostCatalog(Loss{node: c.node.Name(), cause: wire.WorkerExited, since: time.Now()}, vacated, c.offers.Resources())
}

// exitedAt returns the offers that a node's own absences list.
func exitedAt(nodeID string, absences []wire.Absence) offerSet {
	if len(absences) == 0 {
		return nil
	}
	exited := make(offerSet)
	for i := range absences {
		if absences[i].Node == nodeID && absences[i].Cause != wire.WorkerRestarting {
			exited.add(absences[i].Offers)
		}
	}
	return exited
}

// learnAbsences adds the losses in m's catalog that are new to this node. c.mu must be held.
func (c *Cluster) learnAbsences(m *Member, absences []wire.Absence) {
	for i := range absences {
		a := &absences[i]
		if len(a.Offers) == 0 { // an edit, of which this node has seen the cause
			continue
		}
		if a.Cause == wire.WorkerRestarting { // see restarts.go
			continue
		}
		key := lossKey{strings.Clone(a.Node), a.Serial}
		hearsay := a.Node != m.ID
		// A relay's copy can overtake the original, and the changes before that may have retired it by mistake.
		known := c.lost.catalogs[key]
		if known != nil && (hearsay || !known.hearsay) || c.willWitness(a) {
			continue
		}
		age := absenceAge(a, !hearsay && m.routed)
		if age >= lossTTL {
			continue
		}
		lost := newLostCatalog(Loss{node: strings.Clone(a.Name), cause: a.Cause, since: time.Now().Add(-age)}, a.Offers, a.Resources)
		lost.hearsay = hearsay
		for _, o := range a.Retired {
			lost.retire(newRetirement(o.Name, o.Locs, nil))
		}
		c.lost.add(key, lost)
	}
}

// absenceAge returns how long ago a provider went away. If this node follows the catalog of the one on which that
// happened, it has just happened, whatever the other's clock says.
func absenceAge(a *wire.Absence, followed bool) time.Duration {
	if followed {
		return 0
	}
	return max(time.Since(time.UnixMilli(int64(min(a.SinceMS, math.MaxInt64)))), 0)
}

// willWitness reports whether a is the loss of a node that this node still routes to. If it is true, this node
// will see it for itself. c.mu must be held.
func (c *Cluster) willWitness(a *wire.Absence) bool {
	info, ok := c.machine.Member(a.Node)
	if !ok || uint64(info.Incarnation) != a.Serial {
		return false
	}
	m := c.members[a.Node]
	return a.Node == c.node.ID || m != nil && m.routed
}

// relaysLosses reports whether this node is among the oldest lossRelays. Nodes that join never displace them, so a
// relay always has had the time to learn what it relays. c.mu must be held.
func (c *Cluster) relaysLosses() bool {
	self, _ := c.machine.Member(c.node.ID)
	older := 0
	for id, m := range c.members {
		info, _ := c.machine.Member(id)
		if m.callable() && cmp.Or(cmp.Compare(info.Incarnation, self.Incarnation), strings.Compare(id, self.ID)) < 0 {
			older++
		}
		if older == lossRelays {
			return false
		}
	}
	return true
}

// relayRoleChanged reports whether this node has to start or stop listing the losses of others. c.mu must be held.
func (c *Cluster) relayRoleChanged() bool {
	return len(c.lost.catalogs) > 0 && c.absences.relaying != c.relaysLosses()
}

// takeAbsences returns the change of the absences in this node's catalog, as in [wire.Delta]. c.mu must be held.
func (c *Cluster) takeAbsences() (list []wire.Absence, whole bool) {
	c.lost.expire()
	changes := c.lost.takeChanges()
	if !c.relayRoleChanged() {
		if edits, ok := c.absences.edit(&c.lost, changes); ok {
			return edits, false
		}
	}
	listed := len(c.absences.sizes)
	list = c.absences.rebuild(&c.lost, c.relaysLosses())
	return list, listed+len(list) > 0
}
