package admission

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/memlimit"
)

// This file keeps streams from building more large items at once than the memory holds. Checking each finished item is not
// enough: the runtime suspends goroutines that allocate while its collector is behind, so all streams of a burst could build an
// item before the first of them is checked.

const (
	// maxItemTime limits how long an item counts as being built. Its function may be waiting for something, such as a database
	// or the next event.
	maxItemTime = 25 * time.Millisecond

	// maxSlowRounds is the number of times in a row that all items must exceed maxItemTime for their function to be slow. Once
	// is not enough, because the runtime may have suspended them.
	maxSlowRounds = 4
)

// An ItemQueue holds the streams of one function that wait to build a large item. Each function has its own, so that a burst
// does not delay the streams of other functions.
type ItemQueue struct {
	turn       chan struct{} // full while a stream is first in line
	building   atomic.Int64  // the memory of the function's items that are being built
	slowRounds atomic.Int64  // see maxSlowRounds
}

// NewItemQueue returns an empty queue.
func NewItemQueue() *ItemQueue { return &ItemQueue{turn: make(chan struct{}, 1)} }

// isSlow reports whether the function takes its memory only after a wait of its own. Delaying its streams would protect nothing.
func (q *ItemQueue) isSlow() bool { return q.slowRounds.Load() >= maxSlowRounds }

// BeginItem is called before a stream builds an item. If garbage or the items of other streams are in the way of a large one,
// BeginItem waits for them. It fails only if ctx is done meanwhile, because the item's size is just a prediction. size returns
// that prediction, which may change during the wait.
//
// Unless end is nil, the caller must call it when the function has yielded, or has ended without an item.
func (c *Controller) BeginItem(ctx context.Context, q *ItemQueue, size func() int64) (end func(yielded bool), _ error) {
	if !c.limitsBytes() || !c.IsLargeResult(size()) {
		return nil, nil
	}
	if ok, r := c.hasRoomForItem(q, size()); ok && r.Collection == nil && len(q.turn) == 0 {
		return c.hard.countItem(q, size()), nil
	}
	select {
	case q.turn <- struct{}{}:
		defer func() { <-q.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	c.awaitRoomForItem(ctx, q, size)
	if ctx.Err() != nil { // streams often give up together, and must not all build their items then
		return nil, ctx.Err()
	}
	return c.hard.countItem(q, size()), nil
}

// hasRoomForItem reports whether an item of size bytes fits beside the garbage and the other items, and returns the reading
// that says so. Each function may always build a negligible amount, so that its streams keep running.
func (c *Controller) hasRoomForItem(q *ItemQueue, size int64) (bool, memlimit.Reading) {
	if q.isSlow() {
		return true, memlimit.Reading{}
	}
	r := c.hard.gauge.ReadBlocking(c.footprint(), size)
	finished := c.hard.awaitingCopy.Load()
	others := c.hard.building.Load() + finished
	cl := claim{size: copies * size, pending: others, held: others, besideGarbage: true}
	return q.building.Load()+finished <= r.Negligible() || c.fitsReading(cl, r), r
}

// awaitRoomForItem waits until the item has room and no collection is due, it is no longer expected to be large, or ctx is
// done. It waits for one collection at most, because the application's own garbage may keep the next one due.
//
// Only the first stream in line has the timeout. Otherwise the streams of a burst would all stop waiting at the same moment.
func (c *Controller) awaitRoomForItem(ctx context.Context, q *ItemQueue, size func() int64) {
	ctx, cancel := context.WithTimeout(ctx, maxMemoryWait)
	defer cancel()
	for collected := false; c.IsLargeResult(size()); {
		released := c.hard.released.next()
		ok, r := c.hasRoomForItem(q, size())
		if collected {
			r.Collection = nil
		}
		if ok && r.Collection == nil {
			return
		}
		select {
		case <-r.Collection:
			collected = true
		case <-released:
		case <-ctx.Done():
			return
		}
	}
}

// countItem counts an item of size bytes as being built, for maxItemTime or until end is called.
func (h *hardLimit) countItem(q *ItemQueue, size int64) (end func(yielded bool)) {
	size *= copies
	h.building.Add(size)
	q.building.Add(size)
	release := func() {
		h.building.Add(-size)
		q.building.Add(-size)
		h.released.notify()
	}
	round := q.slowRounds.Load()
	expiry := time.AfterFunc(maxItemTime, func() {
		q.slowRounds.CompareAndSwap(round, round+1)
		release()
	})
	return func(yielded bool) {
		if !expiry.Stop() {
			return
		}
		if yielded {
			q.slowRounds.Store(0)
		}
		release()
	}
}

// A broadcast wakes all goroutines that wait for a recurring event. The zero value is ready for use.
type broadcast struct{ waiting atomic.Pointer[chan struct{}] }

// next returns a channel that the next call of notify closes.
func (b *broadcast) next() <-chan struct{} {
	for {
		if ch := b.waiting.Load(); ch != nil {
			return *ch
		}
		b.waiting.CompareAndSwap(nil, new(make(chan struct{})))
	}
}

func (b *broadcast) notify() {
	if ch := b.waiting.Swap(nil); ch != nil {
		close(*ch)
	}
}
