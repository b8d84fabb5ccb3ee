package admission

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/rpcerr"
)

// This file paces the start of streams in a process with a hard memory limit. A function allocates its first item before
// [Controller.HoldItem] can reject it. If a lock or the garbage collector stalls the streams between those two steps,
// hundreds of items pile up. So each stream reserves its first item before its function runs.

const (
	// assumedItemSize is the estimate for a function that has not produced an item yet.
	assumedItemSize = 1 << 20

	// The streams that are starting may reserve 1/startDivisor of the headroom.
	startDivisor = 8

	// startInterval is how long reservations hold up other streams. A subscription may not have an item for hours.
	startInterval = 100 * time.Millisecond
)

// An ItemEstimate predicts the size of the first item of a function's streams. The zero value is ready to use.
type ItemEstimate struct{ size atomic.Int64 }

func (e *ItemEstimate) get() int64 { return cmp.Or(e.size.Load(), assumedItemSize) }

func (e *ItemEstimate) set(size int64) { e.size.Store(max(size, 1)) }

// A startQueue holds the streams that wait for a reservation.
type startQueue struct {
	head     chan struct{} // a semaphore that the first waiting stream holds; it guards reserved and expires
	released chan struct{} // wakes the first waiting stream when a reservation ends

	reserved *atomic.Int64 // the bytes reserved in the current interval
	expires  time.Time     // the end of that interval
}

func newStartQueue() *startQueue {
	return &startQueue{head: make(chan struct{}, 1), released: make(chan struct{}, 1)}
}

func (q *startQueue) beginInterval() {
	q.reserved = new(atomic.Int64)
	q.expires = time.Now().Add(startInterval)
}

// A StreamStart is the reservation for the first item of a stream.
type StreamStart struct {
	estimate *ItemEstimate
	queue    *startQueue
	reserved *atomic.Int64 // the counter of its interval; nil if the item was expected to be small
	size     int64
}

// StartStream waits until the process has the memory for the first item of another stream. It returns nil without a hard
// limit. Otherwise the caller must release the result once, after HoldItem has seen the item or the function has returned.
func (c *Controller) StartStream(ctx context.Context, estimate *ItemEstimate) (*StreamStart, *rpcerr.Error) {
	if c.hard == nil {
		return nil, nil
	}
	q := c.hard.starts
	s := &StreamStart{estimate: estimate, queue: q}
	if estimate.get() < minLargeItem {
		return s, nil
	}
	select {
	case q.head <- struct{}{}:
		defer func() { <-q.head }()
	case <-ctx.Done():
		return nil, rpcerr.FromContext(ctx, rpcerr.ExecutedNo)
	}
	if time.Now().After(q.expires) {
		q.beginInterval()
	}
	for !c.tryStart(s) {
		select {
		case <-q.released:
		case <-time.After(time.Until(q.expires)):
			// The streams may be idle. Until an item corrects the estimate, each interval starts twice as many.
			estimate.set(estimate.get() / 2)
			q.beginInterval()
		case <-ctx.Done():
			return nil, rpcerr.FromContext(ctx, rpcerr.ExecutedNo)
		}
	}
	return s, nil
}

// tryStart makes the reservation for the stream at the head of the queue, if it fits. One stream always fits.
func (c *Controller) tryStart(s *StreamStart) bool {
	size := s.estimate.get()
	if size < minLargeItem {
		return true
	}
	c.beforeAllocating(resultFactor * size)
	limit := c.headroom().Critical / startDivisor
	if others := s.queue.reserved.Load(); others > 0 && others+size > limit {
		return false
	}
	s.size = size
	s.reserved = s.queue.reserved
	s.reserved.Add(size)
	return true
}

// Learn records the size of the stream's first item, as the estimate for the function's next streams.
func (s *StreamStart) Learn(size int64) { s.estimate.set(size) }

// Release ends the reservation.
func (s *StreamStart) Release() {
	if s.reserved == nil {
		return
	}
	s.reserved.Add(-s.size)
	select {
	case s.queue.released <- struct{}{}:
	default:
	}
}
