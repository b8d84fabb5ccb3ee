package dataflow

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/resultstore"
	"github.com/mpreg/mpreg/internal/wire"
)

// maxMoves limits the concurrent fetches of one migration. Each takes a round trip, and a fan-out may have thousands of
// results to move within the holder's drain timeout.
const maxMoves = 32

// The pause between two attempts to reach a holder doubles from minPause to maxPause.
const (
	minPause = 250 * time.Millisecond
	maxPause = 2 * time.Second
)

// maxHolderAttempts is the number of such attempts that outlast a lease. If all of them fail, so did its renewals.
const maxHolderAttempts = int(resultstore.LeaseTTL/maxPause) + 3

// A migration moves a request's results from draining nodes to this one, so that they can stop. A result for which this
// node has no room stays where it is, and its node waits as long as it can; the migration keeps trying meanwhile.
//
// It has one goroutine, which runs until stop.
type migration struct {
	table   *Table
	cancel  context.CancelFunc
	running sync.WaitGroup
	wake    chan struct{} // holds a signal if there may be more to move

	mu       sync.Mutex
	nodes    map[string]bool     // that drain
	failures map[*wire.Lease]int // how often a move has failed
}

func startMigration(t *Table) *migration {
	ctx, cancel := context.WithCancel(context.Background())
	h := &migration{
		table: t, cancel: cancel, wake: make(chan struct{}, 1),
		nodes: make(map[string]bool), failures: make(map[*wire.Lease]int),
	}
	h.running.Go(func() { h.run(ctx) })
	return h
}

// add records that a node drains, or that it holds another result. It does not block.
func (h *migration) add(node string) {
	h.mu.Lock()
	h.nodes[node] = true
	h.mu.Unlock()
	select {
	case h.wake <- struct{}{}:
	default:
	}
}

// stop cancels the moves in progress and waits for them.
func (h *migration) stop() {
	h.cancel()
	h.running.Wait()
}

func (h *migration) run(ctx context.Context) {
	var retry <-chan time.Time
	pause := minPause
	for {
		select {
		case <-ctx.Done():
			return
		case <-h.wake:
			pause = minPause
		case <-retry:
			pause = min(2*pause, maxPause)
		}
		retry = nil
		if leases := h.remaining(); len(leases) > 0 {
			h.moveAll(ctx, leases)
			retry = time.After(pause)
		}
	}
}

// remaining returns the leases that are still worth moving.
func (h *migration) remaining() map[*Record]*wire.Lease {
	h.mu.Lock()
	defer h.mu.Unlock()
	leases := h.table.leasesOn(func(node string) bool { return h.nodes[node] })
	maps.DeleteFunc(leases, func(_ *Record, l *wire.Lease) bool { return h.failures[l] >= maxHolderAttempts })
	return leases
}

// moveAll tries once to move each result. It moves several at a time only if the node has memory to spare, and room
// for all of them.
func (h *migration) moveAll(ctx context.Context, leases map[*Record]*wire.Lease) {
	t := h.table
	slots := make(chan struct{}, maxMoves)
	var moving atomic.Int64 // bytes
	var moves sync.WaitGroup
	defer moves.Wait()
	for record, lease := range leases {
		if ctx.Err() != nil {
			return
		}
		slots <- struct{}{}
		reserved := t.hasRoom(lease, moving.Load()) && t.job.Admission.TryAddOptional(nil, lease.Size)
		if !reserved {
			moves.Wait()
			reserved = t.reserve(lease)
		}
		if !reserved {
			<-slots
			continue
		}
		moving.Add(lease.Size)
		moves.Go(func() {
			defer func() { <-slots }()
			defer moving.Add(-lease.Size)
			moved := t.move(ctx, record, lease)
			if !moved {
				h.countFailure(lease)
			}
		})
	}
}

func (h *migration) countFailure(l *wire.Lease) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.failures[l]++
}

// hasRoom reports whether this node can receive a leased result, and store it besides the given number of bytes.
func (t *Table) hasRoom(l *wire.Lease, besides int64) bool {
	return l.Size <= t.job.Node.Config.MaxMessageBytes && t.leases.Store.Fits(l.Size+besides)
}

// reserve reserves the memory for a move, and reports whether the node has it.
func (t *Table) reserve(l *wire.Lease) bool {
	return t.hasRoom(l, 0) && t.job.Admission.ReserveBytes(l.Size) == nil
}

// move moves a result to this node, and reports whether the old lease is no longer needed. The caller has reserved
// its size with the admission controller, and move releases that. A command that still uses the old lease finds it gone
// and is dispatched again with the new one.
func (t *Table) move(ctx context.Context, r *Record, old *wire.Lease) bool {
	defer t.job.Admission.AddBytes(nil, -old.Size)
	v, found, err := t.leases.Fetch(ctx, &wire.Fetch{Node: old.Node, Token: old.Token}, 0, "")
	if err != nil || !found {
		return false
	}
	v = t.leases.Store.Hold(v, resultstore.UntilReleased, t.leases.Self)
	if wire.LeaseOf(v) == nil {
		return false
	}
	replaced := t.replaceLease(r, old, v)
	if replaced {
		t.leases.Release(old)
	} else {
		t.leases.Discard(v)
	}
	return true
}
