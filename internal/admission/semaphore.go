package admission

import (
	"container/list"
	"context"
	"math"
	"sync"

	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/rpcerr"
)

// QueueFactor is the default number of queued calls per slot. Most calls then start within four
// call durations.
const QueueFactor = 4

// Semaphore limits concurrent calls and has a bounded FIFO queue.
type Semaphore struct {
	limit     int
	maxQueued int

	mu       sync.Mutex
	acquired int
	waiting  list.List // of chan struct{}, closed to grant a slot; empty while a slot is free
}

// NewSemaphore returns a semaphore with concurrent slots, or nil if concurrent is not positive.
// queued limits the waiting calls: 0 selects [QueueFactor] per slot, and a negative value none.
func NewSemaphore(concurrent, queued int) *Semaphore {
	if concurrent < 1 {
		return nil
	}
	if queued == 0 {
		queued = QueueFactor * min(concurrent, math.MaxInt/QueueFactor)
	}
	return &Semaphore{limit: concurrent, maxQueued: max(queued, 0)}
}

// Acquire waits for a slot, and counts as [observe.Queued] meanwhile. It fails if the queue is full
// or ctx is done while it waits; the error marks the call as not executed.
func (s *Semaphore) Acquire(ctx context.Context, counters *observe.Counters) error {
	s.mu.Lock()
	if s.acquired < s.limit {
		s.acquired++
		s.mu.Unlock()
		return nil
	}
	if s.waiting.Len() >= s.maxQueued {
		s.mu.Unlock()
		return s.queueFullError()
	}
	ready := make(chan struct{})
	elem := s.waiting.PushBack(ready)
	s.mu.Unlock()
	counters.Add(observe.Queued, 1)
	defer counters.Add(observe.Queued, -1)
	select {
	case <-ready:
	case <-ctx.Done():
	}
	if ctx.Err() == nil {
		return nil
	}
	if !s.dequeue(elem, ready) {
		s.Release() // the slot was granted concurrently
	}
	return rpcerr.FromContext(ctx, rpcerr.ExecutedNo)
}

// Release frees a slot, or hands it to the oldest waiter.
func (s *Semaphore) Release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	first := s.waiting.Front()
	if first == nil {
		s.acquired--
		return
	}
	ready, _ := s.waiting.Remove(first).(chan struct{})
	close(ready)
}

// dequeue removes a waiter. It reports false if the waiter was already granted a slot.
func (s *Semaphore) dequeue(elem *list.Element, ready chan struct{}) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case <-ready:
		return false
	default:
		s.waiting.Remove(elem)
		return true
	}
}

func (s *Semaphore) queueFullError() error {
	e := rpcerr.New(rpcerr.ResourceExhausted, rpcerr.ExecutedNo,
		"concurrency limit reached (%d running, %d queued); retry later",
		s.limit, s.maxQueued)
	e.Details = map[string]any{rpcerr.DetailLimit: "max_concurrent", rpcerr.DetailMax: int64(s.limit), "queued": int64(s.maxQueued)}
	return e
}
