package admission

import (
	"context"
	"sync/atomic"

	"github.com/mpreg/mpreg/internal/route"
)

// Quota tracks one client's use of a node. Other nodes, which relay the calls of many clients, and
// in-process callers have none.
type Quota struct {
	Hedges route.RetryBudget // limits the client's hedged attempts

	bytes   atomic.Int64 // of its requests' messages and results
	unread  unreadLimiter
	listing *Semaphore
}

// NewQuota returns the quota of a new client.
func (c *Controller) NewQuota() *Quota {
	cfg := &c.node.Config
	return &Quota{
		unread:  unreadLimiter{limit: cfg.MaxInFlightBytes / unreadDivisor},
		listing: NewSemaphore(1, cfg.MaxInFlightPerLink),
	}
}

// ReserveUnread waits until the client has read enough results for size more bytes to fit. It fails
// only if ctx is done.
func (q *Quota) ReserveUnread(ctx context.Context, size int64) error {
	return q.unread.reserve(ctx, size)
}

// TryReserveUnread is like ReserveUnread, but reports false instead of waiting.
func (q *Quota) TryReserveUnread(size int64) bool { return q.unread.tryReserve(size) }

// AddUnread adjusts a reservation by delta bytes.
func (q *Quota) AddUnread(delta int64) { q.unread.add(delta) }

// maxListings limits the callers that wait to build a list.
const maxListings = 1 << 16

// BeginListing waits until a caller may build a list of functions or nodes, which in a large cluster
// takes CPU time from other calls. A client builds one at a time, so that clients alternate. q may be
// nil. On success the caller must call done.
func (c *Controller) BeginListing(ctx context.Context, q *Quota) (done func(), err error) {
	done = c.listings.Release
	if q != nil {
		if err := q.listing.Acquire(ctx, &c.node.Counters); err != nil {
			return nil, err
		}
		done = func() {
			c.listings.Release()
			q.listing.Release()
		}
	}
	err = c.CheckMemory(q) // lists that the client has not read yet count
	if err == nil {
		err = c.listings.Acquire(ctx, &c.node.Counters)
	}
	if err != nil && q != nil {
		q.listing.Release()
	}
	return done, err
}
