package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

// A wildcard fan-out sees only the routing table, so it cannot tell a shard that never existed from one whose
// provider has gone. The cluster therefore remembers for a while what a node offered when it died or left, and what a
// worker offered when it exited. lost_gossip.go says how a node learns of these losses.

const (
	// lossTTL is how long a loss is reported: as long as gossip remembers a node that has gone.
	lossTTL = 10 * time.Minute

	// These limit the losses other than crashes, which gossip's member limit bounds. The oldest are forgotten first.
	maxLosses   = wire.MaxAbsences
	maxLossSize = 1 << 18 // offers plus their locs
)

// A Loss says why a shard has no provider.
type Loss struct {
	Crashed bool // this node saw the provider die, and it is still dead

	node  string // the name of the provider, or of the node of its worker
	cause wire.AbsenceCause
	since time.Time
}

// String describes the loss to a caller.
func (l Loss) String() string {
	switch l.cause {
	case wire.NodeDied:
		return fmt.Sprintf("its last provider, node %q, has died", l.node)
	case wire.WorkerExited:
		return fmt.Sprintf("its last provider, a worker of node %q, has exited", l.node)
	default:
		return fmt.Sprintf("its last provider, node %q, has stopped", l.node)
	}
}

// explains reports whether l is a better reason for a missing shard than other.
func (l Loss) explains(other Loss) bool {
	if l.Crashed != other.Crashed {
		return l.Crashed
	}
	return l.since.After(other.since)
}

// A lossKey identifies a loss in the whole cluster. The serial of a node's own loss is its incarnation.
type lossKey struct {
	nodeID string
	serial uint64
}

type shard struct{ function, loc string }

// lostCatalog is what a provider offered when it went away. It stays until it expires, even if all its offers are
// retired, so that a peer's outdated copy cannot bring them back.
type lostCatalog struct {
	Loss
	hearsay bool // a third node reported it

	resources []string
	offers    map[string]map[string][]string // loc sets by function and by setKey
	locs      map[string]bool                // all locs and resources; bounds the size of retired
	size      int                            // see maxLossSize

	// retired holds the shards that another provider has since registered or withdrawn, with all the locs of
	// that provider's offer.
	retired map[shard][]string
}

// newLostCatalog keeps the offers that have a shard. It copies them, because decoded strings would keep a whole
// catalog in memory.
func newLostCatalog(loss Loss, offers []wire.OfferKey, resources []string) *lostCatalog {
	lost := &lostCatalog{
		Loss: loss, resources: cloneStrings(resources), size: len(resources),
		offers: make(map[string]map[string][]string), locs: make(map[string]bool), retired: make(map[shard][]string),
	}
	for _, o := range offers {
		if len(o.Locs)+len(resources) == 0 {
			continue
		}
		if lost.offers[o.Name] == nil {
			lost.offers[strings.Clone(o.Name)] = make(map[string][]string)
		}
		locs := cloneStrings(o.Locs)
		lost.offers[o.Name][setKey(locs)] = locs
		lost.size += 1 + len(locs)
		for _, loc := range locs {
			lost.locs[loc] = true
		}
	}
	for _, loc := range lost.resources {
		lost.locs[loc] = true
	}
	return lost
}

func setKey(locs []string) string { return strings.Join(locs, "\x00") }

func containsAll(locs, required []string) bool {
	return !slices.ContainsFunc(required, func(loc string) bool { return !slices.Contains(locs, loc) })
}

// retire records that another provider has registered or withdrawn an offer, and reports whether that matters.
func (l *lostCatalog) retire(function string, locs, resources []string) (changed bool) {
	offers := l.offers[function]
	if offers == nil {
		return false
	}
	all := slices.Concat(locs, resources)
	for _, loc := range all {
		if l.locs[loc] {
			l.retired[shard{function, loc}] = all
			changed = true
		}
	}
	if containsAll(all, l.resources) { // the usual case after a restart, which leaves nothing to tell other nodes
		delete(offers, setKey(locs))
	}
	if len(offers) == 0 {
		delete(l.offers, function)
	}
	return changed
}

// addLocs adds the locs of the offers that had all the required ones to found.
func (l *lostCatalog) addLocs(found map[string]Loss, function string, required []string) {
	for _, locs := range l.offers[function] {
		all := slices.Concat(locs, l.resources)
		if !containsAll(all, required) {
			continue
		}
		for _, loc := range all {
			by, retired := l.retired[shard{function, loc}]
			if (!retired || !containsAll(by, required)) && l.explains(found[loc]) {
				found[loc] = l.Loss
			}
		}
	}
}

// losses is the table of lost catalogs. The zero value is empty. It is guarded by Cluster.mu.
type losses struct {
	catalogs map[lossKey]*lostCatalog
	changed  bool // since the last announcement

	announced   []wire.Absence // immutable
	relaying    bool           // announced covers other nodes too
	lastSerial  uint64         // of the exits of this node's workers
	withdrawnAt time.Time      // when this node last announced that it retires a shard
}

// add adds or replaces a loss.
func (t *losses) add(key lossKey, lost *lostCatalog) {
	if t.catalogs == nil {
		t.catalogs = make(map[lossKey]*lostCatalog)
	}
	t.catalogs[key] = lost
	t.changed = true
	count, size := 0, 0
	for _, key := range t.newestFirst() {
		lost := t.catalogs[key]
		if lost.Crashed {
			continue
		}
		if count >= maxLosses || size >= maxLossSize {
			delete(t.catalogs, key)
		}
		count++
		size += lost.size
	}
}

// newestFirst returns the keys in an order that does not change between calls.
func (t *losses) newestFirst() []lossKey {
	return slices.SortedFunc(maps.Keys(t.catalogs), func(a, b lossKey) int {
		return cmp.Or(
			t.catalogs[b].since.Compare(t.catalogs[a].since), strings.Compare(a.nodeID, b.nodeID), cmp.Compare(b.serial, a.serial))
	})
}

// expire forgets the losses that are older than lossTTL.
func (t *losses) expire() {
	for key, lost := range t.catalogs {
		if !lost.Crashed && time.Since(lost.since) >= lossTTL {
			delete(t.catalogs, key)
			t.changed = true
		}
	}
}

// demote records that a node is no longer a dead member. Its shards are still reported until they expire.
func (t *losses) demote(nodeID string) {
	for key, lost := range t.catalogs {
		if key.nodeID == nodeID {
			lost.Crashed = false
		}
	}
}

// An offerSet holds offers by name and setKey.
type offerSet map[[2]string]bool

func (s offerSet) add(offers []wire.OfferKey) {
	for _, o := range offers {
		s[[2]string{o.Name, setKey(o.Locs)}] = true
	}
}

func (s offerSet) has(function string, locs []string) bool {
	return len(s) > 0 && s[[2]string{function, setKey(locs)}]
}

// retire records that a live node has registered or withdrawn an offer, so its shards no longer count as lost with an
// earlier provider. If that node goes away with the offer, its own catalog reports the loss.
//
// An offer in exited has gone with its worker. That retires only a crash, which the new loss replaces: two workers that
// exit at once must not retire each other's shards.
func (t *losses) retire(function string, locs, resources []string, exited offerSet) {
	onlyCrashes := exited.has(function, locs)
	for _, lost := range t.catalogs {
		if onlyCrashes && !lost.Crashed {
			continue
		}
		changed := lost.retire(function, locs, resources)
		t.changed = t.changed || changed
	}
}

// retireAll retires a catalog that is new or about to be replaced.
func (t *losses) retireAll(catalog *wire.Catalog, exited offerSet) {
	if len(t.catalogs) == 0 {
		return
	}
	for i := range catalog.Functions {
		t.retire(catalog.Functions[i].Name, catalog.Functions[i].Locs, catalog.Resources, exited)
	}
}

// retireChanged retires the offers that d is about to remove from a catalog or add to it. If d sets the resources, the
// catalog must be complete.
func (t *losses) retireChanged(before *wire.Catalog, d *wire.Delta, exited offerSet) {
	if d.SetsResources {
		t.retireAll(before, exited)
	}
	for _, key := range d.Removed {
		t.retire(key.Name, key.Locs, before.Resources, exited)
	}
	for i := range d.Added {
		t.retire(d.Added[i].Name, d.Added[i].Locs, before.Resources, nil)
	}
}

// LostLocs returns the locs with which providers that have gone offered a function. Only offers that had all the
// required locs count. If node is not empty, only the node with that ID counts. Live members may still provide some of
// the locs.
func (c *Cluster) LostLocs(function, node string, required []string) map[string]Loss {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lost.expire()
	found := make(map[string]Loss)
	for key, lost := range c.lost.catalogs {
		if node == "" || node == key.nodeID {
			lost.addLocs(found, function, required)
		}
	}
	unannounced := c.offers.Registry.Vacated()
	if len(unannounced) > 0 && (node == "" || node == c.node.ID) {
		c.lostWorkers(unannounced).addLocs(found, function, required)
	}
	return found
}
