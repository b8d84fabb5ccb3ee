package worker

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/wire"
)

// TestWorkerQueueUnderLoad checks that no worker exceeds its limit and no call is stranded while
// workers join, leave and change their limits.
func TestWorkerQueueUnderLoad(t *testing.T) {
	const callers, calls, limit = 32, 200, 3
	var queued observe.Counters
	g := &group{name: "f", counters: &queued, clock: stoppedClock}
	node := &nodestate.State{Config: config.Config{MaxInFlightPerLink: 8}}
	workers := make([]*Worker, 4)
	running := make(map[*Worker]*atomic.Int64)
	offer := func(n int) workerOffer {
		return workerOffer{WorkerOffer: wire.WorkerOffer{Function: "f", MaxConcurrent: n}}
	}
	for i := range workers {
		workers[i] = &Worker{node: node}
		running[workers[i]] = new(atomic.Int64)
	}
	g.add(workers[0], offer(limit)) // never removed, so the group is never empty
	var rejected atomic.Int64
	var callersDone, changer sync.WaitGroup
	done := make(chan struct{})
	changer.Go(func() {
		for {
			select {
			case <-done:
				return
			default:
			}
			w := workers[1+rand.IntN(len(workers)-1)]
			if rand.IntN(2) == 0 {
				g.add(w, offer(1+rand.IntN(limit)))
			} else {
				g.remove(w)
			}
		}
	})
	for range callers {
		callersDone.Go(func() {
			for range calls {
				ctx, cancel := context.WithCancel(t.Context())
				if rand.IntN(4) == 0 {
					go cancel()
				}
				s := g.acquire(ctx, slotRequest{})
				if s.err != nil {
					rejected.Add(1)
				} else {
					w := s.member.worker
					if n := running[w].Add(1); w == workers[0] && n > limit { // the others may have rejoined meanwhile
						t.Errorf("%d calls run at a worker whose limit is %d", n, limit)
					}
					running[w].Add(-1)
					s.discard()
				}
				cancel()
			}
		})
	}
	callersDone.Wait()
	close(done)
	changer.Wait()
	if queued.Load(observe.Queued) != 0 || g.waiting.Len() != 0 || rejected.Load() == callers*calls {
		t.Errorf("%d calls are counted as waiting, %d wait, %d of %d were rejected",
			queued.Load(observe.Queued), g.waiting.Len(), rejected.Load(), callers*calls)
	}
	for i, w := range workers {
		if w.inFlight.Load() != 0 {
			t.Errorf("worker %d still has %d calls", i, w.inFlight.Load())
		}
	}
	if slices.ContainsFunc(g.members, func(m *member) bool { return m.running != 0 }) {
		t.Error("a slot was not released")
	}
}

func TestQueueIsBoundedFIFO(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &group{counters: new(observe.Counters), clock: stoppedClock}
		g.add(newTestWorker(), workerOffer{WorkerOffer: wire.WorkerOffer{MaxConcurrent: 1}})
		first := g.acquire(t.Context(), slotRequest{})
		var order []int
		for i := range 4 {
			go func() {
				s := g.acquire(t.Context(), slotRequest{})
				order = append(order, i)
				s.discard()
			}()
			synctest.Wait()
		}
		if err := g.acquire(t.Context(), slotRequest{}).err; err == nil || err.Details["queued"] != int64(4) {
			t.Errorf("got %v, want a full queue of 4", err)
		}
		first.discard()
		synctest.Wait()
		if want := []int{0, 1, 2, 3}; !slices.Equal(order, want) {
			t.Errorf("order = %v, want %v", order, want)
		}
	})
}

func stoppedClock() int64 { return 1 }
