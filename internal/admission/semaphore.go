package admission

import (
	"container/list"
	"context"
	"math"
	"sync"

	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/wire"
)

// QueueFactor is how many calls wait for each call that runs, unless MaxQueued is set. Most
// calls then start within four times the duration of one call.
const QueueFactor = 4

// NewSemaphore returns nil if nothing is bounded.
func NewSemaphore(concurrent, queued int) *Semaphore {
	if concurrent < 1 {
		return nil
	}
	if queued == 0 {
		queued = QueueFactor * min(concurrent, math.MaxInt/QueueFactor)
	}
	return &Semaphore{limit: concurrent, maxQueued: max(queued, 0)}
}

// Semaphore bounds the calls that run at a time: each call takes a turn and gives it back. It
// is safe for concurrent use.
type Semaphore struct {
	limit     int // turns
	maxQueued int // for calls that wait

	mu      sync.Mutex
	taken   int
	waiting list.List // of chan struct{}, closed when it is its turn; empty unless all are taken
}

// Acquire waits for a turn, behind the calls that wait already. It fails at once if too many
// calls wait, and it fails when ctx ends. A call that got no turn was never started. While
// the call waits, it counts in queued.
func (t *Semaphore) Acquire(ctx context.Context, counts *observe.Counters) error {
	t.mu.Lock()
	if t.taken < t.limit {
		t.taken++
		t.mu.Unlock()
		return nil
	}
	if t.waiting.Len() >= t.maxQueued {
		t.mu.Unlock()
		return t.full()
	}
	turn := make(chan struct{})
	place := t.waiting.PushBack(turn)
	t.mu.Unlock()
	counts.Add(observe.Queued, 1)
	defer counts.Add(observe.Queued, -1)
	select {
	case <-turn:
	case <-ctx.Done():
	}
	if ctx.Err() == nil {
		return nil
	}
	if !t.withdraw(place, turn) {
		t.Release() // the turn came at the same time, and another call can use it
	}
	return rpcerr.FromContext(ctx, rpcerr.ExecutedNo)
}

// withdraw removes a call from the queue. It reports whether the call was still waiting.
func (t *Semaphore) withdraw(place *list.Element, turn chan struct{}) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	select {
	case <-turn:
		return false
	default:
		t.waiting.Remove(place)
		return true
	}
}

// Release passes a turn on to the call that has waited longest.
func (t *Semaphore) Release() {
	t.mu.Lock()
	defer t.mu.Unlock()
	first := t.waiting.Front()
	if first == nil {
		t.taken--
		return
	}
	turn, _ := t.waiting.Remove(first).(chan struct{})
	close(turn)
}

func (t *Semaphore) full() error {
	e := rpcerr.New(rpcerr.ResourceExhausted, rpcerr.ExecutedNo,
		"the node runs %d calls of this function already and %d wait, which are its bounds: try again, or elsewhere", t.limit, t.maxQueued)
	e.Details = map[string]any{wire.DetailLimit: "max_concurrent", wire.DetailMax: int64(t.limit), "queued": int64(t.maxQueued)}
	return e
}
