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

// maxHolderAttempts is the number of attempts to reach a holder whose pauses add up to about the lifetime of a lease.
// If all of them fail, the renewals have failed too, and the holder drops the result. The 3 extra attempts make up for
// the first pauses, which are shorter than maxPause.
const maxHolderAttempts = int(resultstore.LeaseTTL/maxPause) + 3

// A migration moves a request's leased results from draining nodes to this node, the coordinator, so that the draining
// nodes can stop without losing them.
//
// The migration works in rounds on one goroutine, which runs until stop is called. Each round tries to move every
// remaining result. A result for which this node has no capacity stays with its holder, which waits as long as it can,
// and is retried in each round. A result whose move has failed maxHolderAttempts times stays there too, and is not
// retried.
type migration struct {
	table   *Table
	cancel  context.CancelFunc
	running sync.WaitGroup
	wake    chan struct{} // holds a signal if there may be more to move

	mu       sync.Mutex
	nodes    map[string]bool     // the IDs of the draining nodes
	failures map[*wire.Lease]int // how often the move of each lease has failed
}

func startMigration(t *Table) *migration {
	ctx, cancel := context.WithCancel(context.Background())
	m := &migration{
		table: t, cancel: cancel, wake: make(chan struct{}, 1),
		nodes: make(map[string]bool), failures: make(map[*wire.Lease]int),
	}
	m.running.Go(func() { m.run(ctx) })
	return m
}

// add records that a node drains, or that it holds another result. It does not block.
func (m *migration) add(node string) {
	m.mu.Lock()
	m.nodes[node] = true
	m.mu.Unlock()
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

// stop cancels the moves in progress and waits for them.
func (m *migration) stop() {
	m.cancel()
	m.running.Wait()
}

// run starts a round after each call of add, and repeats it with growing pauses while results remain.
func (m *migration) run(ctx context.Context) {
	var retry <-chan time.Time
	pause := minPause
	for {
		select {
		case <-ctx.Done():
			return
		case <-m.wake:
			pause = minPause
		case <-retry:
			pause = min(2*pause, maxPause)
		}
		retry = nil
		if leases := m.remaining(); len(leases) > 0 {
			m.moveAll(ctx, leases)
			retry = time.After(pause)
		}
	}
}

// remaining returns the leases on draining nodes that the migration has not given up.
func (m *migration) remaining() map[*Record]*wire.Lease {
	m.mu.Lock()
	defer m.mu.Unlock()
	leases := m.table.leasesOn(func(node string) bool { return m.nodes[node] })
	maps.DeleteFunc(leases, func(_ *Record, l *wire.Lease) bool { return m.failures[l] >= maxHolderAttempts })
	return leases
}

// moveAll tries once to move each result. Moves overlap only while the node has plenty of free memory, and the result
// store has capacity for all of them. Otherwise a move waits for the others and then makes an ordinary reservation. If
// that fails too, the result is left for the next round.
func (m *migration) moveAll(ctx context.Context, leases map[*Record]*wire.Lease) {
	t := m.table
	slots := make(chan struct{}, maxMoves)
	var moving atomic.Int64 // the total size of the moves in progress
	var moves sync.WaitGroup
	defer moves.Wait()
	for record, lease := range leases {
		if ctx.Err() != nil {
			return
		}
		slots <- struct{}{}
		reserved := false
		if t.hasCapacity(lease, moving.Load()) {
			// TryAddOptional succeeds only while the node is far below its memory limit.
			reserved = t.job.Admission.TryAddOptional(nil, lease.Size)
		}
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
				m.countFailure(lease)
			}
		})
	}
}

func (m *migration) countFailure(l *wire.Lease) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.failures[l]++
}

// hasCapacity reports whether a leased result fits a message, and fits the result store in addition to pendingBytes.
func (t *Table) hasCapacity(l *wire.Lease, pendingBytes int64) bool {
	return l.Size <= t.job.Node.Config.MaxMessageBytes && t.leases.Store.Fits(l.Size+pendingBytes)
}

// reserve reserves the memory for a move, and reports whether it succeeded. If so, the caller must call move.
func (t *Table) reserve(l *wire.Lease) bool {
	return t.hasCapacity(l, 0) && t.job.Admission.ReserveBytes(l.Size) == nil
}

// move fetches a result into this node's result store, and reports whether the old lease is no longer needed. The
// caller has reserved the result's size with the admission controller, and move releases the reservation. A command
// that still uses the old lease fails to fetch it, and is dispatched again with the new lease.
func (t *Table) move(ctx context.Context, r *Record, old *wire.Lease) bool {
	defer t.job.Admission.AddBytes(nil, -old.Size)
	v, found, err := t.leases.Fetch(ctx, &wire.Fetch{Node: old.Node, Token: old.Token}, 0, "")
	if err != nil || !found {
		return false
	}
	v = t.leases.Store.Hold(v, resultstore.UntilReleased, t.leases.Self)
	if wire.LeaseOf(v) == nil { // the store could not take the result
		return false
	}
	replaced := t.replaceLease(r, old, v)
	if replaced {
		t.leases.Release(old)
	} else {
		t.leases.Discard(v) // the result was released or replaced during the fetch
	}
	return true
}
