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
)

// TestNewTurns checks how many calls run and wait for given values of the options.
func TestNewTurns(t *testing.T) {
	for _, row := range []struct{ concurrent, queued, most, room int }{
		{1, 0, 1, 4},
		{8, 0, 8, 32},
		{8, 3, 8, 3},
		{8, -1, 8, 0},
		{math.MaxInt, 0, math.MaxInt, math.MaxInt - 3},
	} {
		if got := NewSemaphore(row.concurrent, row.queued); got.limit != row.most || got.maxQueued != row.room {
			t.Errorf("%d, %d: %d run and %d wait", row.concurrent, row.queued, got.limit, got.maxQueued)
		}
	}
	for _, n := range []int{0, -1} {
		if NewSemaphore(n, 5) != nil {
			t.Errorf("MaxConcurrent(%d) is a bound", n)
		}
	}
}

// waiter is a call that takes a turn.
type waiter struct {
	id     int
	cancel context.CancelFunc
}

// line is the model of turns: it knows which calls must run, and which must wait, in
// which order.
type line struct {
	t       *rapid.T
	turns   *Semaphore
	queued  observe.Counters
	mu      sync.Mutex
	began   []int         // the ids of the calls that got a turn, in this order
	ended   map[int]error // the errors of the calls that got none, by id
	running []waiter
	waiting []waiter
	next    int
}

// start starts a new call, which takes a turn.
func (l *line) start() {
	w := waiter{id: l.next}
	l.next++
	var ctx context.Context
	ctx, w.cancel = context.WithCancel(context.Background())
	go func() {
		err := l.turns.Acquire(ctx, &l.queued)
		l.mu.Lock()
		defer l.mu.Unlock()
		if err != nil {
			l.ended[w.id] = err
			return
		}
		l.began = append(l.began, w.id)
	}()
	synctest.Wait()
	switch {
	case len(l.running) < l.turns.limit:
		l.running = append(l.running, w)
		l.hasBegun(w)
	case len(l.waiting) < l.turns.maxQueued:
		l.waiting = append(l.waiting, w)
	default:
		l.hasEnded(w, rpcerr.ResourceExhausted)
	}
}

// finish ends a running call, whose turn goes to the next.
func (l *line) finish(i int) {
	l.running[i].cancel()
	l.running = slices.Delete(l.running, i, i+1)
	l.turns.Release()
	synctest.Wait()
	if len(l.waiting) > 0 {
		l.hasBegun(l.waiting[0])
		l.running = append(l.running, l.waiting[0])
		l.waiting = l.waiting[1:]
	}
}

// giveUp cancels a call that waits. If racing, a running call ends at the same time, and
// its turn must go to another call.
func (l *line) giveUp(i int, racing bool) {
	w := l.waiting[i]
	l.waiting = slices.Delete(l.waiting, i, i+1)
	w.cancel()
	if racing && len(l.running) > 0 {
		l.finish(0)
	}
	synctest.Wait()
	l.hasEnded(w, rpcerr.Canceled)
}

func (l *line) hasBegun(w waiter) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.began) == 0 || l.began[len(l.began)-1] != w.id {
		l.t.Fatalf("%d should have begun; in this order they did: %v", w.id, l.began)
	}
}

func (l *line) hasEnded(w waiter, code rpcerr.Code) {
	w.cancel()
	l.mu.Lock()
	defer l.mu.Unlock()
	e, ok := errors.AsType[*rpcerr.Error](l.ended[w.id])
	if !ok || e.Code != code || e.Executed != rpcerr.ExecutedNo {
		l.t.Fatalf("%d ended with %v", w.id, l.ended[w.id])
	}
}

// TestTurnsModel checks that no more calls run than may, that they begin in the order in
// which they came, that a call that gives up costs no turn, and that a call for which
// there is no room is refused at once.
func TestTurnsModel(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		concurrent := rapid.IntRange(1, 3).Draw(r, "concurrent")
		queued := rapid.SampledFrom([]int{-1, 1, 2, 5}).Draw(r, "queued")
		steps := rapid.SliceOfN(rapid.IntRange(0, 9), 1, 60).Draw(r, "steps")
		synctest.Test(t, func(*testing.T) {
			l := &line{t: r, turns: NewSemaphore(concurrent, queued), ended: make(map[int]error)}
			for i, step := range steps {
				switch {
				case step < 5:
					l.start()
				case step < 8 && len(l.running) > 0:
					l.finish(i % len(l.running))
				case step >= 8 && len(l.waiting) > 0:
					l.giveUp(i%len(l.waiting), step == 9)
				}
			}
			for len(l.running) > 0 {
				l.finish(0)
			}
			if l.turns.taken != 0 || l.turns.waiting.Len() != 0 {
				r.Fatalf("%d turns are taken, and %d wait, when all is done", l.turns.taken, l.turns.waiting.Len())
			}
		})
	})
}

// TestTurnAsContextEnds checks that no turn is lost if it comes at the moment when the
// context of its call ends: either this call uses the turn, or the next one does.
func TestTurnAsContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		turns := NewSemaphore(1, 5)
		if err := turns.Acquire(t.Context(), new(observe.Counters)); err != nil {
			t.Fatal(err)
		}
		for range 200 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			var both sync.WaitGroup
			both.Go(func() {
				if err := turns.Acquire(ctx, new(observe.Counters)); err == nil {
					turns.Release()
				} else if !errors.Is(err, rpcerr.DeadlineExceeded) {
					t.Errorf("the call that gave up: %v", err)
				}
			})
			synctest.Wait()
			both.Go(func() {
				if err := turns.Acquire(t.Context(), new(observe.Counters)); err != nil {
					t.Errorf("the next call: %v", err)
				}
			})
			<-time.After(time.Second)
			turns.Release()
			both.Wait()
			cancel()
		}
	})
}
