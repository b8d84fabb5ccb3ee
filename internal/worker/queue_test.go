package worker

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/mpreg/mpreg/internal/config"
	"github.com/mpreg/mpreg/internal/nodestate"
	"github.com/mpreg/mpreg/internal/observe"
	"github.com/mpreg/mpreg/internal/wire"
)

// TestWorkerQueueUnderLoad: while workers come, go and change what they take, none of them ever runs more
// calls than it takes, and no call is left behind.
func TestWorkerQueueUnderLoad(t *testing.T) {
	const callers, calls, most = 32, 200, 3
	c := &group{name: "f"}
	node := &nodestate.State{Config: config.Config{MaxInFlightPerLink: 8}}
	workers := make([]*Worker, 4)
	running := make(map[*Worker]*atomic.Int64)
	offer := func(n int) workerOffer { return workerOffer{wire.WorkerOffer{Function: "f", MaxConcurrent: n}, nil} }
	for i := range workers {
		workers[i] = &Worker{self: node}
		running[workers[i]] = new(atomic.Int64)
	}
	c.join(workers[0], offer(most)) // and stays, so that no call is refused for want of a worker
	var queued observe.Counters
	var refused atomic.Int64
	var callersDone, changer sync.WaitGroup
	over := make(chan struct{})
	changer.Go(func() {
		for {
			select {
			case <-over:
				return
			default:
			}
			w := workers[1+rand.IntN(len(workers)-1)]
			if rand.IntN(2) == 0 {
				c.join(w, offer(1+rand.IntN(most)))
			} else {
				c.part(w)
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
				at := c.choose(ctx, slotRequest{}, &queued)
				if at.refusal != nil {
					refused.Add(1)
				} else {
					w := at.member.worker
					if n := running[w].Add(1); w == workers[0] && n > most { // the others may have left and come again meanwhile
						t.Errorf("%d calls run at a worker that takes %d", n, most)
					}
					running[w].Add(-1)
					c.leave(at.member)
				}
				cancel()
			}
		})
	}
	callersDone.Wait()
	close(over)
	changer.Wait()
	if queued.Load(observe.Queued) != 0 || c.waiting.Len() != 0 || refused.Load() == callers*calls {
		t.Errorf("%d calls are counted as waiting, %d wait, %d of %d were refused", queued.Load(observe.Queued), c.waiting.Len(), refused.Load(), callers*calls)
	}
	for i, w := range workers {
		if w.InFlight.Load() != 0 {
			t.Errorf("worker %d still has %d calls", i, w.InFlight.Load())
		}
	}
	if slices.ContainsFunc(c.members, func(h *groupMember) bool { return h.running != 0 }) {
		t.Error("a place was not given back")
	}
}
