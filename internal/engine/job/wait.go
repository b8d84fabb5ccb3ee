package job

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Waits is where the tasks of a request wait, and it keeps them from waiting for each other in a circle.
//
// A task waits either for the outside, such as a route, a catalog or its client's budget, or for a sibling: another task of the same
// request. It counts as running unless it waits for a sibling. The invariant is that some task is running
// whenever one waits for capacity. Other waits for siblings follow the edges of the graph, which has no cycles.
//
// The zero value is ready to use. It is safe for concurrent use.
type Waits struct {
	finished atomic.Int64

	mu        sync.Mutex
	running   int
	throttled []chan struct{} // tasks that wait for capacity, in FIFO order
}

// Until describes the end of a wait. A wait also ends when its context is done.
type Until struct {
	Event   <-chan struct{}
	Sibling bool            // only another task of the request can cause Event
	Stop    <-chan struct{} // may be nil
	Poll    time.Duration   // if not 0, the longest time to wait
}

// Enter records that a task has started.
func (w *Waits) Enter() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.running++
}

// Leave records that a task has finished. That may have freed capacity, so it wakes one task that waits for it.
func (w *Waits) Leave() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.running--
	w.finished.Add(1)
	w.wakeThrottled()
}

// wakeThrottled lets the oldest throttled task run. The caller holds mu.
func (w *Waits) wakeThrottled() {
	if len(w.throttled) > 0 {
		w.running++
		close(w.throttled[0])
		w.throttled = w.throttled[1:]
	}
}

// Wait blocks a running task, and reports whether the wait ended because of until.Poll.
func (w *Waits) Wait(ctx context.Context, until Until) (polled bool) {
	if until.Sibling {
		w.mu.Lock()
		w.running--
		if w.running <= 0 { // the sibling may be the one that is throttled
			w.wakeThrottled()
		}
		w.mu.Unlock()
		defer w.Enter()
	}
	var poll <-chan time.Time
	if until.Poll > 0 {
		timer := time.NewTimer(until.Poll)
		defer timer.Stop()
		poll = timer.C
	}
	select {
	case <-poll:
		return true
	case <-until.Event:
	case <-until.Stop:
	case <-ctx.Done():
	}
	return false
}

// Finished returns the number of tasks that have finished.
func (w *Waits) Finished() int64 { return w.finished.Load() }

// capacityPoll is the longest wait for capacity. Another request may have caused the rejection, and the siblings may
// run for long.
const capacityPoll = 2 * time.Second

// ForCapacity is Wait for a task that hit a load limit, which its siblings may have caused. If a function allows 4
// concurrent calls, a request with 1,000 of them must slow down, not fail. before is the value of Finished when the
// task was dispatched. It reports false at once if no sibling has run since then, because this request is not the cause.
func (w *Waits) ForCapacity(ctx context.Context, before int64) bool {
	w.mu.Lock()
	if w.running < 2 {
		w.mu.Unlock()
		return w.Finished() > before
	}
	wake := make(chan struct{})
	w.running--
	w.throttled = append(w.throttled, wake)
	w.mu.Unlock()
	polled := w.Wait(ctx, Until{Event: wake, Poll: capacityPoll/2 + rand.N(capacityPoll/2)})
	if polled || ctx.Err() != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		if i := slices.Index(w.throttled, wake); i >= 0 {
			w.throttled = slices.Delete(w.throttled, i, i+1)
			w.running++
		}
	}
	return true
}
