package job

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
)

// TestWaitsNeverStall has one task wait for capacity and the other for that task, in both orders.
func TestWaitsNeverStall(t *testing.T) {
	for _, throttledFirst := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			var w Waits
			done := make(chan struct{})
			tasks := []func(){
				func() { w.Wait(t.Context(), Until{Event: done, Sibling: true}) },
				func() {
					for w.ForCapacity(t.Context(), w.Finished()) {
					}
					close(done)
				},
			}
			if throttledFirst {
				slices.Reverse(tasks)
			}
			w.Enter()
			w.Enter()
			var wg sync.WaitGroup
			for _, task := range tasks {
				wg.Go(func() {
					defer w.Leave()
					task()
				})
				synctest.Wait()
			}
			wg.Wait() // a stall is a deadlock of the bubble
		})
	}
}

// TestForCapacityNeedsSibling checks that a task is retried only if its own request may have caused the rejection.
func TestForCapacityNeedsSibling(t *testing.T) {
	var w Waits
	w.Enter()
	before := w.Finished()
	if w.ForCapacity(t.Context(), before) {
		t.Error("a lone task is retried")
	}
	w.Enter()
	w.Leave() // before the rejection has arrived
	if !w.ForCapacity(t.Context(), before) {
		t.Error("a task is not retried although a sibling has just finished")
	}
}

func TestThrottledTasksWakeInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w Waits
		woken := make(chan int, 2)
		w.Enter() // runs for long
		for i := range 2 {
			w.Enter()
			go func() {
				w.ForCapacity(t.Context(), 0)
				woken <- i
			}()
			synctest.Wait()
		}
		w.Enter()
		w.Leave()
		synctest.Wait()
		if len(woken) != 1 || <-woken != 0 {
			t.Fatal("want one finished task to wake only the oldest")
		}
		<-woken // in time, although no sibling finishes
		if w.running != 3 || len(w.throttled) != 0 {
			t.Errorf("%d running and %d throttled, want 3 and 0", w.running, len(w.throttled))
		}
	})
}

func TestTaskRunsAgainAfterItsWait(t *testing.T) {
	var w Waits
	w.Enter()
	done := make(chan struct{})
	close(done)
	w.Wait(t.Context(), Until{Event: done, Sibling: true})
	if w.running != 1 {
		t.Errorf("%d tasks count as running, want 1", w.running)
	}
}
