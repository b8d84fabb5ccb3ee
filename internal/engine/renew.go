package engine

import (
	"context"
	"sync"
	"time"

	"github.com/mpreg/mpreg/internal/gossip"
	"github.com/mpreg/mpreg/internal/resultstore"
	"github.com/mpreg/mpreg/internal/wire"
)

// renewal keeps the results of a request alive that other nodes hold, as long as the request runs. If
// one of these nodes drains, this node takes its results over.
type renewal struct {
	timer   *time.Timer // guarded by the execution's mu
	over    bool        // the request needs no results any more; guarded by the execution's mu
	running sync.WaitGroup
	left    func(node string) // is called when a node drains; does not wait
	stop    func()            // ends what left has started, and its calls
}

// startRenewal is called when a node holds a result for the request. The renewal starts with the first
// one.
func (e *Execution) startRenewal(node string) {
	e.mu.Lock()
	r := e.Graph.renewal
	if r == nil {
		r = new(renewal)
		e.Graph.renewal = r
		r.running.Add(1)
		r.timer = time.AfterFunc(resultstore.LeaseTTL/3, e.renew)
		ctx, cancel := context.WithCancel(context.Background())
		r.left = func(node string) {
			e.mu.Lock()
			defer e.mu.Unlock()
			if !r.over {
				r.running.Go(func() { e.takeOver(ctx, node) })
			}
		}
		unwatch := e.engine.Leases.OnNodeLeft(r.left)
		r.stop = func() {
			unwatch()
			cancel()
		}
	}
	e.mu.Unlock()
	if e.engine.cluster.StateOf(node) == gossip.Left { // its call ended while it drained
		r.left(node)
	}
}

// renew renews all leases of the request, and sets the timer for the next time.
func (e *Execution) renew() {
	r := e.Graph.renewal
	defer r.running.Done()
	leases := e.leasesAt(func(node string) bool { return node != e.Self.ID })
	e.mu.Lock()
	if !r.over {
		r.running.Add(1)
		r.timer.Reset(resultstore.LeaseTTL / 3)
	}
	e.mu.Unlock()
	for _, lease := range leases {
		e.engine.Renew(lease, resultstore.LeaseTTL)
	}
}

// leasesAt returns the leases of results that are still needed, by command, as far as their nodes
// match.
func (e *Execution) leasesAt(match func(node string) bool) map[int]*wire.Lease {
	e.mu.Lock()
	defer e.mu.Unlock()
	leases := make(map[int]*wire.Lease)
	for index := range e.Graph.intermediates {
		if lease := wire.LeaseOf(e.Graph.results[index]); lease != nil && !e.Graph.intermediates[index].released && match(lease.Node) {
			leases[index] = lease
		}
	}
	return leases
}

// takeOver fetches the results that a node holds which drains, and holds them here. What finds no room
// stays where it is: the other node waits for as long as it may.
func (e *Execution) takeOver(ctx context.Context, node string) {
	var fetches sync.WaitGroup
	defer fetches.Wait()
	slots := make(chan struct{}, MaxFetches)
	for index, lease := range e.leasesAt(func(at string) bool { return at == node }) {
		slots <- struct{}{}
		fetches.Go(func() {
			defer func() { <-slots }()
			e.takeResult(ctx, index, lease)
		})
	}
}

// takeResult is takeOver for one result. A command that looks for it under the old lease is told that
// it is lost, and is tried again with the new one.
func (e *Execution) takeResult(ctx context.Context, index int, old *wire.Lease) {
	eng := e.engine
	if eng.Gate.ReserveBytes(old.Size) != nil {
		return
	}
	defer eng.Gate.AddBytes(nil, -old.Size)
	v, found, err := eng.Fetch(ctx, &wire.Fetch{Node: old.Node, Token: old.Token}, 0, "")
	if err != nil || !found {
		return
	}
	v = eng.Leases.Hold(v, resultstore.UntilReleased, e.Self.ID)
	taken := wire.LeaseOf(v)
	if taken == nil {
		return
	}
	e.mu.Lock()
	needed := !e.Graph.intermediates[index].released && wire.LeaseOf(e.Graph.results[index]) == old
	if needed {
		e.Graph.results[index] = v
	}
	e.mu.Unlock()
	if needed {
		eng.Release(old)
	} else {
		eng.Release(taken)
	}
}

// releaseAll releases all results that are left, when nothing of the request runs any more.
func (e *Execution) releaseAll() {
	e.mu.Lock()
	r := e.Graph.renewal
	if r != nil {
		r.over = true
		if r.timer.Stop() {
			r.running.Done()
		}
	}
	e.mu.Unlock()
	if r != nil {
		r.stop()
		r.running.Wait()
	}
	for index := range e.Graph.intermediates {
		e.release(index)
	}
}
