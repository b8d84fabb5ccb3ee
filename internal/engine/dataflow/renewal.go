package dataflow

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/engine/job"
	"github.com/mpreg/mpreg/internal/engine/transfer"
	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/resultstore"
	"github.com/mpreg/mpreg/internal/wire"
)

// renewEvery lets a lease survive one lost renewal.
const renewEvery = resultstore.LeaseTTL / 3

// A renewer starts the renewal of a graph's leases once another node holds one. Most graphs never need that.
type renewer struct {
	table  *Table
	once   sync.Once
	active atomic.Pointer[renewal]
}

// start records that node holds a result for the request.
func (r *renewer) start(node string) {
	r.once.Do(func() { r.active.Store(newRenewal(r.table)) })
	if r.table.job.Cluster.StateOf(node) == gossip.Left { // its call ended while it drained
		r.active.Load().nodeLeft(node)
	}
}

// stop stops the renewal, if any, and waits for it.
func (r *renewer) stop(on job.Carrier) {
	if active := r.active.Load(); active != nil {
		active.stop(on)
	}
}

// A renewal keeps a request's remote leases alive while it runs, and takes over the results of a node
// that drains.
type renewal struct {
	table       *Table
	ctx         context.Context // of the takeovers
	cancel      context.CancelFunc
	unsubscribe func()
	running     sync.WaitGroup // the pending timer and the takeovers

	mu       sync.Mutex
	timer    *time.Timer
	stopped  bool
	tookOver bool // a takeover has started, which may take long to end
}

func newRenewal(t *Table) *renewal {
	r := &renewal{table: t}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.running.Add(1)
	r.mu.Lock()
	r.timer = time.AfterFunc(renewEvery, r.renew)
	r.mu.Unlock()
	r.unsubscribe = t.job.Store.OnNodeLeft(r.nodeLeft)
	return r
}

// renew renews the request's remote leases and resets the timer.
func (r *renewal) renew() {
	defer r.running.Done()
	r.mu.Lock()
	if !r.stopped {
		r.running.Add(1)
		r.timer.Reset(renewEvery)
	}
	r.mu.Unlock()
	env := r.table.job.Env
	for _, lease := range r.table.leases(func(node string) bool { return node != env.Node.ID }) {
		transfer.Renew(env, lease, resultstore.LeaseTTL)
	}
}

// nodeLeft starts to take over the results of a draining node. It does not block.
func (r *renewal) nodeLeft(node string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.stopped {
		r.tookOver = true
		r.running.Go(func() { r.takeOver(node) })
	}
}

// takeOver moves results from a draining node to this one. Those that do not fit stay, and the draining
// node waits as long as it can.
func (r *renewal) takeOver(node string) {
	var fetches sync.WaitGroup
	defer fetches.Wait()
	slots := make(chan struct{}, transfer.MaxFetches)
	for record, lease := range r.table.leases(func(at string) bool { return at == node }) {
		slots <- struct{}{}
		fetches.Go(func() {
			defer func() { <-slots }()
			r.takeResult(record, lease)
		})
	}
}

// takeResult is takeOver for one result. A command that still uses the old lease finds it lost and is
// retried with the new one.
func (r *renewal) takeResult(record *Record, old *wire.Lease) {
	env := r.table.job.Env
	if err := env.Admission.ReserveBytes(old.Size); err != nil {
		return
	}
	defer env.Admission.AddBytes(nil, -old.Size)
	v, found, err := transfer.Fetch(r.ctx, env, &wire.Fetch{Node: old.Node, Token: old.Token}, 0, "")
	if err != nil || !found {
		return
	}
	v = env.Store.Hold(v, resultstore.UntilReleased, env.Node.ID)
	if wire.LeaseOf(v) == nil {
		return
	}
	replaced := r.table.replaceLease(record, old, v)
	if replaced {
		transfer.Release(env, old)
	} else {
		transfer.Discard(env, v)
	}
}

// stop ends the renewal and its takeovers, and waits for them.
func (r *renewal) stop(on job.Carrier) {
	r.mu.Lock()
	r.stopped = true
	pending := r.timer.Stop()
	tookOver := r.tookOver
	r.mu.Unlock()
	if pending {
		r.running.Done()
	}
	r.unsubscribe()
	r.cancel()
	if tookOver {
		on.HandOff()
	}
	r.running.Wait()
}
