package resultstore

import (
	"container/heap"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

// find returns a lease, or nil if it is unknown or has expired, even if the timer has not fired
// yet. t.mu must be held.
func (t *leaseTable) find(token wire.Token) *lease {
	l := t.leases[token]
	if l == nil || l.index >= 0 && !time.Now().Before(l.deadline) {
		return nil
	}
	return l
}

// remove deletes l from the table. t.mu must be held, and the caller must call end after unlocking.
func (t *leaseTable) remove(l *lease) {
	delete(t.leases, l.token)
	if l.index >= 0 {
		heap.Remove(&t.expiry, l.index)
	}
	if l.extent == nil {
		t.memory -= int64(len(l.value.Value().Bytes()))
	}
}

// end frees the disk space of a removed lease and runs its callback.
func (t *leaseTable) end(l *lease) error {
	err := t.releaseExtent(l.extent)
	if l.onEnd != nil {
		l.onEnd()
	}
	return err
}

// armTimer makes the timer fire no later than the earliest deadline. After a renewal or release it
// may fire early and be rearmed by expire, which is cheaper than resetting it every time. t.mu must
// be held.
func (t *leaseTable) armTimer() {
	first := t.expiry[0].deadline
	if !t.timerAt.IsZero() && !first.Before(t.timerAt) {
		return
	}
	if t.timer != nil && t.timer.Stop() {
		t.busy.Done()
	}
	t.busy.Add(1)
	t.timerAt = first
	t.timer = time.AfterFunc(time.Until(first), t.expire)
}

// expire is the timer function. It ends the expired leases.
func (t *leaseTable) expire() {
	defer t.busy.Done()
	var expired []*lease
	t.mu.Lock()
	for now := time.Now(); len(t.expiry) > 0 && !now.Before(t.expiry[0].deadline); {
		l := t.expiry[0]
		t.remove(l)
		expired = append(expired, l)
	}
	t.timerAt = time.Time{}
	if len(t.expiry) > 0 {
		t.armTimer()
	}
	t.mu.Unlock()
	for _, l := range expired {
		t.logCloseError(t.end(l))
	}
}

// expiryHeap implements [heap.Interface], ordered by deadline.
type expiryHeap []*lease

func (h expiryHeap) Len() int { return len(h) }

func (h expiryHeap) Less(i, j int) bool { return h[i].deadline.Before(h[j].deadline) }

func (h expiryHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *expiryHeap) Push(x any) {
	l := x.(*lease) //nolint:forcetypeassert // the heap holds only leases
	l.index = len(*h)
	*h = append(*h, l)
}

func (h *expiryHeap) Pop() any {
	old := *h
	last := len(old) - 1
	l := old[last]
	old[last] = nil // let the value be collected
	*h = old[:last]
	return l
}
