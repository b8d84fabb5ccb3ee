package job

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Waits keeps the tasks of a request from deadlocking. A task works on one command or fan-out element, and the other
// tasks of the request are its siblings. A task can wait in three ways:
//
//   - For something outside the request, such as a route, a catalog or its client's budget. The task still counts
//     as running, because it needs no sibling to continue.
//   - For an event that only a sibling can cause; see Until.Sibling. These waits follow the edges of the graph,
//     which has no cycles.
//   - For capacity that its siblings may be using; see ForCapacity. Such a task is called throttled.
//
// The invariant is that some task is running whenever a task is throttled. So the last running task is never throttled,
// and it wakes a throttled task when it finishes or starts to wait for a sibling.
//
// The zero value is ready to use. It is safe for concurrent use.
type Waits struct {
	finished atomic.Int64

	mu      sync.Mutex
	running int
	// throttled holds a channel for each throttled task, oldest first. Closing the channel wakes the task.
	throttled []chan struct{}
}

// Until describes the end of a wait. A wait also ends when its context is done.
type Until struct {
	// Event is what the task waits for. It may be nil, for a plain pause.
	Event <-chan struct{}
	// Sibling reports whether only another task of the request can cause Event.
	Sibling bool
	// Stop ends the wait early. It may be nil.
	Stop <-chan struct{}
	// Poll is the longest time to wait, or 0 for no limit.
	Poll time.Duration
}

// Enter records that a task has started.
func (w *Waits) Enter() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.running++
}

// Leave records that a task has finished. The task may have freed capacity, so Leave wakes one throttled task.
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
		if w.running <= 0 { // The awaited sibling may itself be throttled.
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

// capacityPoll is the longest time that a task stays throttled. Waiting only for siblings is not enough: they may run
// for a long time, while the capacity was really taken by another request.
const capacityPoll = 2 * time.Second

// ForCapacity throttles a task that a load limit has rejected, and reports whether the task should try again. The
// task's own siblings may have caused the rejection: if a function allows 4 concurrent calls, a request with 1,000
// calls must slow down, not fail. finishedBefore is the value of Finished when the task was dispatched.
//
// If a sibling is running, ForCapacity waits to be woken, for at most capacityPoll, and reports true, even if ctx is
// done. Otherwise it returns at once, and reports whether a sibling has finished since the dispatch. If no sibling has,
// this request did not cause the rejection.
func (w *Waits) ForCapacity(ctx context.Context, finishedBefore int64) bool {
	w.mu.Lock()
	siblingRunning := w.running > 1
	if !siblingRunning {
		w.mu.Unlock()
		return w.Finished() > finishedBefore
	}
	wake := make(chan struct{})
	w.running--
	w.throttled = append(w.throttled, wake)
	w.mu.Unlock()
	polled := w.Wait(ctx, Until{Event: wake, Poll: capacityPoll/2 + rand.N(capacityPoll/2)})
	if polled || ctx.Err() != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		// The task resumes by itself, unless wakeThrottled has just counted it as running.
		if i := slices.Index(w.throttled, wake); i >= 0 {
			w.throttled = slices.Delete(w.throttled, i, i+1)
			w.running++
		}
	}
	return true
}
