package admission

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/rpcerr"
	"github.com/mpreg/mpreg/internal/testkit"
)

func TestNewSemaphore(t *testing.T) {
	for _, row := range []struct{ concurrent, queued, limit, maxQueued int }{
		{1, 0, 1, 4},
		{8, 0, 8, 32},
		{8, 3, 8, 3},
		{8, -1, 8, 0},
		{math.MaxInt, 0, math.MaxInt, math.MaxInt - 3},
	} {
		if got := NewSemaphore(row.concurrent, row.queued); got.limit != row.limit || got.maxQueued != row.maxQueued {
			t.Errorf("%d, %d: %d run and %d wait", row.concurrent, row.queued, got.limit, got.maxQueued)
		}
	}
	for _, n := range []int{0, -1} {
		if NewSemaphore(n, 5) != nil {
			t.Errorf("MaxConcurrent(%d) sets a limit", n)
		}
	}
}

// modelCall is a call that acquires the semaphore.
type modelCall struct {
	id     int
	cancel context.CancelFunc
}

// model predicts which calls run and which wait, in order.
type model struct {
	t       *rapid.T
	sem     *Semaphore
	queued  observe.Counters
	mu      sync.Mutex
	began   []int         // IDs in order of acquisition
	ended   map[int]error // errors by ID
	running []modelCall
	waiting []modelCall
	next    int
}

// start starts a call.
func (m *model) start() {
	w := modelCall{id: m.next}
	m.next++
	var ctx context.Context
	ctx, w.cancel = context.WithCancel(context.Background())
	go func() {
		err := m.sem.Acquire(ctx, Entrant{}, &m.queued)
		m.mu.Lock()
		defer m.mu.Unlock()
		if err != nil {
			m.ended[w.id] = err
			return
		}
		m.began = append(m.began, w.id)
	}()
	synctest.Wait()
	switch {
	case len(m.running) < m.sem.limit:
		m.running = append(m.running, w)
		m.wantStarted(w)
	case len(m.waiting) < m.sem.maxQueued:
		m.waiting = append(m.waiting, w)
	default:
		m.wantFailed(w, rpcerr.ResourceExhausted)
	}
}

// finish ends a running call, whose slot must go to the first waiter.
func (m *model) finish(i int) {
	m.running[i].cancel()
	m.running = slices.Delete(m.running, i, i+1)
	m.sem.Release()
	synctest.Wait()
	if len(m.waiting) > 0 {
		m.wantStarted(m.waiting[0])
		m.running = append(m.running, m.waiting[0])
		m.waiting = m.waiting[1:]
	}
}

// cancel cancels a waiter. If racing, a running call ends at the same time, and its slot must go to
// another waiter.
func (m *model) cancel(i int, racing bool) {
	w := m.waiting[i]
	m.waiting = slices.Delete(m.waiting, i, i+1)
	w.cancel()
	if racing && len(m.running) > 0 {
		m.finish(0)
	}
	synctest.Wait()
	m.wantFailed(w, rpcerr.Canceled)
}

func (m *model) wantStarted(w modelCall) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.began) == 0 || m.began[len(m.began)-1] != w.id {
		m.t.Fatalf("%d did not start; start order: %v", w.id, m.began)
	}
}

func (m *model) wantFailed(w modelCall, code rpcerr.Code) {
	w.cancel()
	m.mu.Lock()
	defer m.mu.Unlock()
	e, ok := errors.AsType[*rpcerr.Error](m.ended[w.id])
	if !ok || e.Code != code || e.Executed != rpcerr.ExecutedNo {
		m.t.Fatalf("%d ended with %v", w.id, m.ended[w.id])
	}
}

// The limit holds, calls start in FIFO order, cancellation leaks no slot, and a full queue rejects
// immediately.
func TestSemaphoreModel(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		concurrent := rapid.IntRange(1, 3).Draw(r, "concurrent")
		queued := rapid.SampledFrom([]int{-1, 1, 2, 5}).Draw(r, "queued")
		steps := rapid.SliceOfN(rapid.IntRange(0, 9), 1, 60).Draw(r, "steps")
		synctest.Test(t, func(*testing.T) {
			m := &model{t: r, sem: NewSemaphore(concurrent, queued), ended: make(map[int]error)}
			for i, step := range steps {
				switch {
				case step < 5:
					m.start()
				case step < 8 && len(m.running) > 0:
					m.finish(i % len(m.running))
				case step >= 8 && len(m.waiting) > 0:
					m.cancel(i%len(m.waiting), step == 9)
				}
			}
			for len(m.running) > 0 {
				m.finish(0)
			}
			if m.sem.acquired != 0 || m.sem.waiting.Len() != 0 {
				r.Fatalf("%d slots held and %d waiters at the end", m.sem.acquired, m.sem.waiting.Len())
			}
		})
	})
}

// A slot granted just as the waiter's context expires goes to that waiter or to the next.
func TestSemaphoreReleaseAtDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sem := NewSemaphore(1, 5)
		if err := sem.Acquire(t.Context(), Entrant{}, new(observe.Counters)); err != nil {
			t.Fatal(err)
		}
		for range 200 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			var both sync.WaitGroup
			both.Go(func() {
				if err := sem.Acquire(ctx, Entrant{}, new(observe.Counters)); err == nil {
					sem.Release()
				} else if !errors.Is(err, rpcerr.DeadlineExceeded) {
					t.Errorf("the call that timed out: %v", err)
				}
			})
			synctest.Wait()
			both.Go(func() {
				if err := sem.Acquire(t.Context(), Entrant{}, new(observe.Counters)); err != nil {
					t.Errorf("the next call: %v", err)
				}
			})
			testkit.Pass(time.Second)
			sem.Release()
			both.Wait()
			cancel()
		}
	})
}
