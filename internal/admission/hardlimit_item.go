package admission

import (
	"context"
	"time"

	"github.com/mpreg/mpreg/internal/memlimit"
)

// This file keeps streams from building more large items at once than the memory holds. Checking each finished item is not
// enough: the runtime suspends goroutines that allocate while its collector is behind, so all streams of a burst could build an
// item before the first of them is checked.

// maxItemTime limits how long an item counts as being built. A function that takes longer is waiting for something, such as a
// database or the next event, and must not hold up other streams.
const maxItemTime = 25 * time.Millisecond

// BeginItem is called before a function builds a stream item. If garbage or the items of other streams are in the way of a
// large one, BeginItem calls beforeWait, and waits for them or until ctx is done. It never rejects, because the item's size is
// only predicted. size returns that prediction, which may change during the wait.
//
// Unless end is nil, the caller must call it once the item is encoded.
func (c *Controller) BeginItem(ctx context.Context, size func() int64, beforeWait func()) (end func()) {
	if !c.limitsBytes() || !c.IsLargeResult(size()) {
		return nil
	}
	h := c.hard
	if ok, r := c.hasRoomForItem(size()); ok && r.Collection == nil && len(h.itemTurn) == 0 {
		return h.countItem(copies * size())
	}
	beforeWait()
	select {
	case h.itemTurn <- struct{}{}:
		defer func() { <-h.itemTurn }()
	case <-ctx.Done():
		return nil
	}
	// Only the first in line has a timeout. Otherwise the streams of a burst would all stop waiting at the same moment.
	ctx, cancel := context.WithTimeout(ctx, maxMemoryWait)
	defer cancel()
	c.awaitRoomForItem(ctx, size)
	return h.countItem(copies * size())
}

// hasRoomForItem reports whether an item of size bytes fits beside the garbage and the other items that are being built, and
// returns the reading that says so. An item always fits beside negligible others, so that streams keep running.
func (c *Controller) hasRoomForItem(size int64) (bool, memlimit.Reading) {
	r := c.hard.gauge.ReadBlocking(c.footprint(), size)
	others := c.hard.building.Load()
	cl := claim{size: copies * size, pending: others, held: others, besideGarbage: true}
	return others <= r.Negligible() || c.fitsReading(cl, r), r
}

// awaitRoomForItem waits until the item has room and no collection is due, it is no longer expected to be large, or ctx is
// done. It waits for one collection at most, because the application's own garbage may keep the next one due.
func (c *Controller) awaitRoomForItem(ctx context.Context, size func() int64) {
	for collected := false; c.IsLargeResult(size()); {
		ok, r := c.hasRoomForItem(size())
		if collected {
			r.Collection = nil
		}
		if ok && r.Collection == nil {
			return
		}
		select {
		case <-r.Collection:
			collected = true
		case <-c.hard.itemEnded:
		case <-ctx.Done():
			return
		}
	}
}

// countItem counts size bytes as being built, for maxItemTime or until end is called.
func (h *hardLimit) countItem(size int64) (end func()) {
	h.building.Add(size)
	expiry := time.AfterFunc(maxItemTime, func() { h.releaseItem(size) })
	return func() {
		if expiry.Stop() {
			h.releaseItem(size)
		}
	}
}

// releaseItem stops counting size bytes as being built.
func (h *hardLimit) releaseItem(size int64) {
	h.building.Add(-size)
	signal(h.itemEnded)
}
