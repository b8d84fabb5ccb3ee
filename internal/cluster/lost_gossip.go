package cluster

import (
	"cmp"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

// A node learns of a loss in three ways. It sees a member die or leave. A member's catalog lists the exits of that
// member's workers, which would otherwise look like withdrawals. And the catalogs of the oldest nodes list all losses,
// for nodes that start later. A wildcard waits for all catalogs, so it sees those too.

const (
	// lossRelays is the number of nodes that list all losses. If every node did, each loss would change every catalog.
	lossRelays = 3

	// maxAbsenceBytes limits the absences in the catalog, which must fit in one message. Those beyond it are known
	// only to the nodes that saw them happen.
	maxAbsenceBytes = 256 << 10
)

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
		delete(c.lost.catalogs, key)
		c.lost.changed = true
	case !m.callable() && m.routed:
		c.recordDeparture(m, key)
	}
	c.lost.expire()
	if len(c.lost.catalogs) > 0 && c.lost.relaying != c.relaysLosses() {
		c.lost.changed = true
	}
	c.dirty = c.dirty || c.lost.changed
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
			return c.isProvided(o.Name, slices.Concat(o.Locs, catalog.Resources))
		})
	}
	c.lost.add(key, newLostCatalog(loss, offers, catalog.Resources))
}

// isProvided reports whether a live node offers a function with all of locs.
func (c *Cluster) isProvided(function string, locs []string) bool {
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
		if absences[i].Node == nodeID {
			exited.add(absences[i].Offers)
		}
	}
	return exited
}

// learnAbsences adds the losses in m's catalog that are new to this node. c.mu must be held.
func (c *Cluster) learnAbsences(m *Member, absences []wire.Absence) {
	for i := range absences {
		a := &absences[i]
		key := lossKey{strings.Clone(a.Node), a.Serial}
		hearsay := a.Node != m.ID
		// A relay's copy can overtake the original, and the changes before that may have retired it by mistake.
		known := c.lost.catalogs[key]
		if known != nil && (hearsay || !known.hearsay) || c.willWitness(a) {
			continue
		}
		age := max(time.Since(time.UnixMilli(int64(min(a.SinceMS, math.MaxInt64)))), 0)
		if !hearsay && m.routed {
			age = 0 // it has just happened, whatever m's clock says
		}
		if age >= lossTTL {
			continue
		}
		lost := newLostCatalog(Loss{node: strings.Clone(a.Name), cause: a.Cause, since: time.Now().Add(-age)}, a.Offers, a.Resources)
		lost.hearsay = hearsay
		for _, o := range a.Retired {
			lost.retire(o.Name, o.Locs, nil)
		}
		c.lost.add(key, lost)
	}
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

// takeAbsences returns the absences for this node's catalog, if they have changed since the last call. c.mu must be
// held.
func (c *Cluster) takeAbsences() (list []wire.Absence, changed bool) {
	t := &c.lost
	t.expire()
	if !t.changed {
		return nil, false
	}
	t.changed = false
	t.relaying = c.relaysLosses()
	var own, others []lossKey
	for _, key := range t.newestFirst() {
		if key.nodeID == c.node.ID {
			own = append(own, key)
		} else if t.relaying {
			others = append(others, key)
		}
	}
	budget := byteBudget(min(maxAbsenceBytes, c.node.Config.MaxMessageBytes/8))
	for _, key := range slices.Concat(own, others) {
		a := t.catalogs[key].absence(key, &budget)
		if len(a.Offers) > 0 && len(list) < wire.MaxAbsences {
			list = append(list, a)
		}
	}
	if reflect.DeepEqual(list, t.announced) {
		return nil, false
	}
	t.announced = list
	return list, true
}

// A byteBudget is what remains of a size limit.
type byteBudget int64

// spend subtracts an upper bound of the encoded size of a name with locs, and reports whether they fit.
func (b *byteBudget) spend(name string, locs []string) bool {
	const overhead = 8 // a length and the table indexes
	*b -= byteBudget(overhead + len(name))
	for _, loc := range locs {
		*b -= byteBudget(overhead + len(loc))
	}
	return *b >= 0
}

// absence returns l in wire form, with as many offers as the budget allows.
func (l *lostCatalog) absence(key lossKey, budget *byteBudget) (a wire.Absence) {
	if len(l.offers) == 0 || !budget.spend(key.nodeID+l.node, l.resources) {
		return a
	}
	a = wire.Absence{
		Node: key.nodeID, Name: l.node, Serial: key.serial, Cause: l.cause, SinceMS: uint64(l.since.UnixMilli()), Resources: l.resources,
	}
	retired := make(map[string]wire.OfferKey)
	for s, by := range l.retired {
		if l.offers[s.function] != nil && len(by) <= wire.MaxLocs {
			retired[s.function+"\x00"+setKey(by)] = wire.OfferKey{Name: s.function, Locs: by}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(retired)) { // first, or a reader would report retired shards
		budget.spend(retired[key].Name, retired[key].Locs)
		a.Retired = append(a.Retired, retired[key])
	}
	for _, function := range slices.Sorted(maps.Keys(l.offers)) {
		for _, key := range slices.Sorted(maps.Keys(l.offers[function])) {
			locs := l.offers[function][key]
			if !budget.spend(function, locs) {
				return a
			}
			a.Offers = append(a.Offers, wire.OfferKey{Name: function, Locs: locs})
		}
	}
	return a
}
