package cluster

import (
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/wire"
)

// changeDelay batches changes of the local offers, so that a burst of registrations is announced
// once.
const changeDelay = time.Millisecond

// smallDelta is the size in bytes up to which a delta is sent even if the catalog is barely larger.
const smallDelta = 1 << 10

// withdrawalDelay is the time in which a change reaches all nodes, even if they must pull the whole catalog.
const withdrawalDelay = 500 * time.Millisecond

// OffersChanged schedules an announcement after this node's functions or resources have changed.
func (c *Cluster) OffersChanged() {
	c.Routes.LocalChanged() // a call waiting for a route may now run locally
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.machine != nil && !c.dirty {
		c.dirty = true
		c.schedule()
	}
}

// prepareSnapshot encodes the local catalog if the next announcement needs it. Encoding thousands
// of functions is slow, so it runs without the lock.
func (c *Cluster) prepareSnapshot() {
	c.mu.Lock()
	due := c.dirty && c.snapshot == nil && c.machine != nil && c.machine.NeedsSnapshot("")
	absences := c.lost.announced
	version := c.announcedVersion()
	c.mu.Unlock()
	if !due {
		return
	}
	metadata, err := c.encodeCatalog(absences)
	if err != nil {
		return // announce logs the error
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.announcedVersion() == version { // otherwise it may lack a change that no later delta repeats
		c.snapshot = metadata
	}
}

// announcedVersion returns the version of the last announcement. c.mu must be held.
func (c *Cluster) announcedVersion() uint64 {
	if c.machine == nil {
		return 0
	}
	self, _ := c.machine.Member(c.node.ID)
	return self.AnnouncedVersion
}

// encodeCatalog encodes the local offers with the given absences.
func (c *Cluster) encodeCatalog(absences []wire.Absence) ([]byte, error) {
	catalog := c.offers.Catalog()
	catalog.Absences = absences
	return wire.AppendCatalog(nil, catalog)
}

// AwaitWithdrawals returns once the offers that this node has withdrawn have had time to reach its peers. Call it
// before leaving: the record of a node that has left carries no changes, so they would report its shards as missing.
func (c *Cluster) AwaitWithdrawals() {
	c.mu.Lock()
	fx := c.stepLocked(c.announce)
	wait := withdrawalDelay - time.Since(c.lost.withdrawnAt)
	alone := !c.hasLinks()
	c.mu.Unlock()
	c.apply(fx)
	if wait <= 0 || alone {
		return
	}
	select {
	case <-time.After(wait):
	case <-c.node.Context().Done():
	}
}

// hasLinks reports whether this node is connected to another. c.mu must be held.
func (c *Cluster) hasLinks() bool {
	for _, m := range c.members {
		if m.Link() != nil {
			return true
		}
	}
	return false
}

// announce passes the changes of the local offers to the gossip machine. c.mu must be held.
func (c *Cluster) announce(m *gossip.Machine, now time.Duration) {
	c.dirty = false
	change, vacated := c.offers.Registry.TakeChanges()
	previous := c.resources
	if resources := c.offers.Resources(); !slices.Equal(resources, c.resources) {
		change.Resources, change.SetsResources, c.resources = resources, true, resources
	}
	before := &wire.Catalog{Resources: previous}
	if change.SetsResources {
		before.Functions = c.offers.Catalog().Functions
	}
	c.former.addChange(before, change, c.node.Name())
	c.former.restore(change.Added, c.resources)
	c.recordLocalChange(before, change, vacated)
	change.Absences, change.SetsAbsences = c.takeAbsences()
	if !change.SetsResources && !change.SetsAbsences && len(change.Removed)+len(change.Added) == 0 {
		return
	}
	if c.snapshot != nil {
		m.SetSnapshot(string(c.snapshot))
		c.catalogBytes, c.snapshot = len(c.snapshot), nil
	}
	// A delta larger than half the catalog is not worth sending.
	delta, err := wire.AppendDelta(nil, change)
	if err != nil || c.catalogBytes < 0 || len(delta) > c.catalogBytes/2 && len(delta) > smallDelta {
		delta = nil
	}
	var metadata []byte
	if delta == nil || m.NeedsSnapshot(string(delta)) {
		if metadata, err = c.encodeCatalog(c.lost.announced); err != nil {
			c.deferLog(func() {
				c.node.Log.Error("cannot encode function catalog; peers will not see the change",
					"err", err)
			})
			c.catalogBytes = -1
			return
		}
		c.catalogBytes = len(metadata)
	}
	m.UpdateMetadata(now, string(metadata), string(delta))
}
