package cluster

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

// losses is the table of lost catalogs. Every change of a catalog consults it, so that takes no scan. The zero value is
// empty. It is guarded by Cluster.mu.
type losses struct {
	catalogs map[lossKey]*lostCatalog
	byLoc    map[string][]*lostCatalog // those that still have offers
	crashed  map[string]*lostCatalog   // by node ID
	expiring []*lostCatalog            // all others, oldest first
	size     int                       // of expiring; see maxLossSize

	changes map[lossKey]lossChange // since the last announcement

	lastSerial  uint64    // of the exits of this node's workers
	withdrawnAt time.Time // when this node last announced that it retires a shard
}

// A lossChange says how a loss has changed.
type lossChange struct {
	replaced bool            // it was added or removed, or has lost its last offer
	retired  []wire.OfferKey // otherwise, what was retired
}

// add adds or replaces a loss.
func (t *losses) add(key lossKey, lost *lostCatalog) {
	if t.catalogs == nil {
		t.catalogs = make(map[lossKey]*lostCatalog)
		t.byLoc = make(map[string][]*lostCatalog)
		t.crashed = make(map[string]*lostCatalog)
	}
	t.remove(key)
	lost.key = key
	t.catalogs[key] = lost
	t.recordChange(key, lossChange{replaced: true})
	if len(lost.offers) > 0 {
		for loc := range lost.locs {
			t.byLoc[loc] = append(t.byLoc[loc], lost)
		}
	}
	if lost.Crashed {
		t.demote(key.nodeID)
		t.crashed[key.nodeID] = lost
		return
	}
	t.startExpiry(lost)
}

// startExpiry subjects a loss to lossTTL and the size limits.
func (t *losses) startExpiry(lost *lostCatalog) {
	i, _ := slices.BinarySearchFunc(t.expiring, lost, compareAge)
	t.expiring = slices.Insert(t.expiring, i, lost)
	t.size += lost.size
	for len(t.expiring) > maxLosses || t.size-t.expiring[0].size >= maxLossSize {
		t.remove(t.expiring[0].key)
	}
}

// remove forgets a loss, if there is one with that key.
func (t *losses) remove(key lossKey) {
	lost := t.catalogs[key]
	if lost == nil {
		return
	}
	delete(t.catalogs, key)
	t.recordChange(key, lossChange{replaced: true})
	if len(lost.offers) > 0 {
		t.unindex(lost)
	}
	if lost.Crashed {
		delete(t.crashed, key.nodeID)
		return
	}
	t.expiring = withoutLoss(t.expiring, lost)
	t.size -= lost.size
}

func (t *losses) unindex(lost *lostCatalog) {
	for loc := range lost.locs {
		t.byLoc[loc] = withoutLoss(t.byLoc[loc], lost)
		if len(t.byLoc[loc]) == 0 {
			delete(t.byLoc, loc)
		}
	}
}

func withoutLoss(list []*lostCatalog, lost *lostCatalog) []*lostCatalog {
	i := slices.Index(list, lost)
	return slices.Delete(list, i, i+1)
}

func (t *losses) recordChange(key lossKey, change lossChange) {
	if t.changes == nil {
		t.changes = make(map[lossKey]lossChange)
	}
	t.changes[key] = change
}

// takeChanges returns the changes since its last call.
func (t *losses) takeChanges() map[lossKey]lossChange {
	changes := t.changes
	t.changes = nil
	return changes
}

// compareAge orders losses from the oldest to the newest. No two are equal.
func compareAge(a, b *lostCatalog) int {
	return cmp.Or(a.since.Compare(b.since), strings.Compare(b.key.nodeID, a.key.nodeID), cmp.Compare(a.key.serial, b.key.serial))
}

func (t *losses) newestFirst() []*lostCatalog {
	return slices.SortedFunc(maps.Values(t.catalogs), func(a, b *lostCatalog) int { return compareAge(b, a) })
}

// expire forgets the losses that are older than lossTTL.
func (t *losses) expire() {
	for len(t.expiring) > 0 && time.Since(t.expiring[0].since) >= lossTTL {
		t.remove(t.expiring[0].key)
	}
}

// demote records that a node is no longer a dead member. Its shards are still reported until they expire.
func (t *losses) demote(nodeID string) {
	if lost := t.crashed[nodeID]; lost != nil {
		delete(t.crashed, nodeID)
		lost.Crashed = false
		t.startExpiry(lost)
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
	if len(t.byLoc) == 0 {
		return
	}
	onlyCrashes := exited.has(function, locs)
	r := newRetirement(function, locs, resources)
	var emptied []*lostCatalog
	for _, loc := range r.locs {
		for _, lost := range t.byLoc[loc] {
			if onlyCrashes && !lost.Crashed {
				continue
			}
			if changed := lost.retire(r); !changed {
				continue
			}
			if len(lost.offers) == 0 {
				emptied = append(emptied, lost)
			}
			change := t.changes[lost.key]
			change.replaced = change.replaced || len(lost.offers) == 0
			change.retired = append(change.retired, wire.OfferKey{Name: function, Locs: r.locs})
			t.recordChange(lost.key, change)
		}
	}
	for _, lost := range emptied {
		t.unindex(lost)
	}
}

// retireAll retires a catalog that is new or about to be replaced.
func (t *losses) retireAll(catalog *wire.Catalog, exited offerSet) {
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
