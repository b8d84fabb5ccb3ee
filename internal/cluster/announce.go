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
	c.mu.Unlock()
	if !due {
		return
	}
	metadata, err := wire.AppendCatalog(nil, c.offers.Catalog())
	if err != nil {
		return // announce logs the error
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.snapshot = metadata
}

// announce passes the changes of the local offers to the gossip machine. c.mu must be held.
func (c *Cluster) announce(m *gossip.Machine, now time.Duration) {
	c.dirty = false
	change, previous := c.offers.Registry.TakeDelta(), c.resources
	if resources := c.offers.Resources(); !slices.Equal(resources, c.resources) {
		change.Resources, change.SetsResources, c.resources = resources, true, resources
	}
	if !change.SetsResources && len(change.Removed)+len(change.Added) == 0 {
		return
	}
	before := &wire.Catalog{Resources: previous}
	if change.SetsResources {
		before.Functions = c.offers.Catalog().Functions
	}
	c.former.addChange(before, change, c.node.Name())
	c.former.restore(change.Added, c.resources)
	c.retireChanged(&memberOffers{catalog: before}, change)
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
		if metadata, err = wire.AppendCatalog(nil, c.offers.Catalog()); err != nil {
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
