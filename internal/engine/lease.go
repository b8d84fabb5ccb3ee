package engine

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/link"
	"github.com/mpreg/mpreg/internal/resultstore"
	"github.com/mpreg/mpreg/internal/wire"
)

// ReleaseLeases releases the leases in a response that did not reach its caller.
func (eng *Engine) ReleaseLeases(response *wire.Response) {
	for i := range response.Results {
		if lease := wire.LeaseOf(response.Results[i].Value); lease != nil {
			eng.releaseLease(lease)
		}
	}
}

// releaseLease releases a lease on its holder and on the nodes that cache the result. On an unreachable
// node, the lease or cache entry expires instead.
func (eng *Engine) releaseLease(l *wire.Lease, copies ...string) {
	eng.releaseAt(l.Node, l.Token)
	for _, node := range copies {
		eng.releaseAt(node, l.Token)
	}
}

func (eng *Engine) releaseAt(node string, t wire.Token) {
	if node == eng.node.ID {
		eng.results.Release(t)
		return
	}
	eng.cluster.Notify(node, func(f *wire.Frame) { f.Release(t) })
}

// renewLease extends a lease to d from now.
func (eng *Engine) renewLease(l *wire.Lease, d time.Duration) {
	if l.Node == eng.node.ID {
		eng.results.Renew(l.Token, d)
		return
	}
	eng.cluster.Notify(l.Node, func(f *wire.Frame) { f.Renew(l.Token, d) })
}

// A renewal keeps a request's remote leases alive while it runs, and takes over the results of a node
// that drains.
type renewal struct {
	timer    *time.Timer // guarded by Execution.mu
	stopped  bool        // guarded by Execution.mu
	running  sync.WaitGroup
	tookOver atomic.Bool       // a takeover has started, which may take long to end
	onDrain  func(node string) // called when a node drains; does not block
	stop     func()            // unsubscribes onDrain and cancels its takeovers
}

// startRenewal records that node holds a result for the request. The first call starts the renewal.
func (e *Execution) startRenewal(node string) {
	e.mu.Lock()
	r := e.graph.renewal
	if r == nil {
		r = new(renewal)
		e.graph.renewal = r
		r.running.Add(1)
		r.timer = time.AfterFunc(resultstore.LeaseTTL/3, e.renew)
		ctx, cancel := context.WithCancel(context.Background())
		r.onDrain = func(node string) {
			e.mu.Lock()
			defer e.mu.Unlock()
			if !r.stopped {
				r.tookOver.Store(true)
				r.running.Go(func() { e.takeOver(ctx, node) })
			}
		}
		unwatch := e.engine.results.OnNodeLeft(r.onDrain)
		r.stop = func() {
			unwatch()
			cancel()
		}
	}
	e.mu.Unlock()
	if e.engine.cluster.StateOf(node) == gossip.Left { // its call ended while it drained
		r.onDrain(node)
	}
}

// renew renews the request's remote leases and resets the timer.
func (e *Execution) renew() {
	r := e.graph.renewal
	defer r.running.Done()
	leases := e.leasesAt(func(node string) bool { return node != e.node.ID })
	e.mu.Lock()
	if !r.stopped {
		r.running.Add(1)
		r.timer.Reset(resultstore.LeaseTTL / 3)
	}
	e.mu.Unlock()
	for _, lease := range leases {
		e.engine.renewLease(lease, resultstore.LeaseTTL)
	}
}

// leasesAt returns the unreleased leases on matching nodes.
func (e *Execution) leasesAt(match func(node string) bool) map[*intermediate]*wire.Lease {
	e.mu.Lock()
	defer e.mu.Unlock()
	leases := make(map[*intermediate]*wire.Lease)
	for index := range e.graph.intermediates {
		e.graph.intermediates[index].eachResult(func(in *intermediate) {
			if lease := wire.LeaseOf(in.result); lease != nil && !in.released && match(lease.Node) {
				leases[in] = lease
			}
		})
	}
	return leases
}

// takeOver moves results from a draining node to this one. Those that do not fit stay, and the draining
// node waits as long as it can.
func (e *Execution) takeOver(ctx context.Context, node string) {
	var fetches sync.WaitGroup
	defer fetches.Wait()
	slots := make(chan struct{}, maxFetches)
	for in, lease := range e.leasesAt(func(at string) bool { return at == node }) {
		slots <- struct{}{}
		fetches.Go(func() {
			defer func() { <-slots }()
			e.takeResult(ctx, in, lease)
		})
	}
}

// takeResult is takeOver for one result. A command that still uses the old lease finds it lost and is
// retried with the new one.
func (e *Execution) takeResult(ctx context.Context, in *intermediate, old *wire.Lease) {
	eng := e.engine
	if eng.admission.ReserveBytes(old.Size) != nil {
		return
	}
	defer eng.admission.AddBytes(nil, -old.Size)
	v, found, err := eng.Fetch(ctx, &wire.Fetch{Node: old.Node, Token: old.Token}, 0, "")
	if err != nil || !found {
		return
	}
	v = eng.results.Hold(v, resultstore.UntilReleased, e.node.ID)
	taken := wire.LeaseOf(v)
	if taken == nil {
		return
	}
	e.mu.Lock()
	needed := !in.released && wire.LeaseOf(in.result) == old
	if needed {
		in.result = v
	}
	e.mu.Unlock()
	if needed {
		eng.releaseLease(old)
	} else {
		eng.releaseLease(taken)
	}
}

// releaseAll stops the renewal and releases the remaining results, after all commands have finished.
func (e *Execution) releaseAll(reader *link.Link) {
	e.mu.Lock()
	r := e.graph.renewal
	if r != nil {
		r.stopped = true
		if r.timer.Stop() {
			r.running.Done()
		}
	}
	e.mu.Unlock()
	if r != nil {
		r.stop()
		if r.tookOver.Load() {
			reader.HandOffRead()
		}
		r.running.Wait()
	}
	for index := range e.graph.intermediates {
		e.release(&e.graph.intermediates[index])
	}
}
