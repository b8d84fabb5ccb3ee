package resultstore

import (
	"container/heap"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

// find returns the lease with the token token. It returns nil if there is none, and
// also if the lease has run out and the timer has not ended it yet. t.mu is held,
// as in all functions of this file except expire and end.
func (t *leaseTable) find(token wire.Token) *lease {
	l := t.leases[token]
	if l == nil || l.index >= 0 && !time.Now().Before(l.deadline) {
		return nil
	}
	return l
}

// remove takes a lease out of the store. The caller then calls end, without
// holding t.mu.
func (t *leaseTable) remove(l *lease) {
	delete(t.leases, l.token)
	if l.index >= 0 {
		heap.Remove(&t.expiry, l.index)
	}
	if l.extent == nil {
		t.memory -= int64(len(l.value.Value().Bytes()))
	}
}

// end gives up the file of a lease that was removed, and calls its ended function.
func (t *leaseTable) end(l *lease) error {
	err := t.releaseExtent(l.extent)
	if l.onEnd != nil {
		l.onEnd()
	}
	return err
}

// armTimer sets the timer to the first deadline, unless the timer fires before that.
// After a renewal or a release the timer fires too early, and expire sets it again:
// that takes less time than to set it with every renewal and release.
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

// expire ends the leases that have run out.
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

// expiryHeap is a heap of leases, for package heap.
type expiryHeap []*lease

func (h expiryHeap) Len() int           { return len(h) }
func (h expiryHeap) Less(i, j int) bool { return h[i].deadline.Before(h[j].deadline) }

func (h expiryHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *expiryHeap) Push(x any) {
	l := x.(*lease) //nolint:forcetypeassert // the queue holds nothing else
	l.index = len(*h)
	*h = append(*h, l)
}

func (h *expiryHeap) Pop() any {
	old := *h
	last := len(old) - 1
	l := old[last]
	old[last] = nil // otherwise the array would keep the value in memory
	*h = old[:last]
	return l
}
