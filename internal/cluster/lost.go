package cluster

import (
	"slices"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

// A wildcard fan-out sees only the routing table, so it cannot tell a shard that never existed from one
// whose provider has died. The cluster therefore keeps a dead member's catalog until gossip forgets the
// member.

// lostCatalog is what a member offered when it died. It is guarded by Cluster.mu.
type lostCatalog struct {
	resources []string
	offers    map[string][][]string // loc sets by function
	locs      map[string]bool       // all locs and resources; bounds the size of retired

	// retired holds the shards that another node has since registered or withdrawn, with all the locs of
	// that provider's offer.
	retired map[shard][]string
}

type shard struct{ function, loc string }

// recordLoss keeps the catalog of m if m has died, and drops it in any other state. A member that
// leaves retires no shard of a dead one: a rolling restart must not hide that its replica has died. c.mu must be held.
func (c *Cluster) recordLoss(m *Member) {
	switch {
	case m.state != gossip.Dead:
		delete(c.lost, m)
	case m.routed:
		catalog := m.offers.all()
		lost := &lostCatalog{
			resources: catalog.Resources,
			offers:    make(map[string][][]string), locs: make(map[string]bool), retired: make(map[shard][]string),
		}
		for i := range catalog.Functions {
			o := &catalog.Functions[i]
			lost.offers[o.Name] = append(lost.offers[o.Name], o.Locs)
			for _, loc := range o.Locs {
				lost.locs[loc] = true
			}
		}
		for _, loc := range catalog.Resources {
			lost.locs[loc] = true
		}
		c.lost[m] = lost
	}
}

// retire records that a live node has registered or withdrawn an offer, so its shards no longer count as
// lost with an earlier provider. If that node dies with the offer, its own catalog reports the loss.
// c.mu must be held.
func (c *Cluster) retire(function string, locs, resources []string) {
	var all []string
	for _, lost := range c.lost {
		if lost.offers[function] == nil {
			continue
		}
		if all == nil {
			all = slices.Concat(locs, resources)
		}
		for _, loc := range all {
			if lost.locs[loc] {
				lost.retired[shard{function, loc}] = all
			}
		}
	}
}

// retireAll retires a catalog that is new or about to be replaced. c.mu must be held.
func (c *Cluster) retireAll(offers *memberOffers) {
	if len(c.lost) == 0 {
		return
	}
	catalog := offers.all()
	for i := range catalog.Functions {
		c.retire(catalog.Functions[i].Name, catalog.Functions[i].Locs, catalog.Resources)
	}
}

// retireChanged retires the offers that d is about to remove from a catalog or add to it. c.mu must be held.
func (c *Cluster) retireChanged(offers *memberOffers, d *wire.Delta) {
	if d.SetsResources {
		c.retireAll(offers)
	}
	for _, key := range d.Removed {
		c.retire(key.Name, key.Locs, offers.base().Resources)
	}
	for i := range d.Added {
		c.retire(d.Added[i].Name, d.Added[i].Locs, offers.base().Resources)
	}
}

// LostLocs returns the locs with which dead members offered a function, and the name of such a member
// for each. Only offers that had all the required locs count. If node is not empty, only the member with
// that ID counts. Live members may still provide some of the locs.
func (c *Cluster) LostLocs(function, node string, required []string) map[string]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	hasRequired := func(locs []string) bool {
		return !slices.ContainsFunc(required, func(loc string) bool { return !slices.Contains(locs, loc) })
	}
	found := make(map[string]string)
	for m, lost := range c.lost {
		if node != "" && node != m.ID {
			continue
		}
		for _, locs := range lost.offers[function] {
			all := slices.Concat(locs, lost.resources)
			if !hasRequired(all) {
				continue
			}
			for _, loc := range all {
				if by, retired := lost.retired[shard{function, loc}]; !retired || !hasRequired(by) {
					found[loc] = m.name
				}
			}
		}
	}
	return found
}
