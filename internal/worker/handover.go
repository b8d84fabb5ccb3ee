package worker

import (
	"cmp"
	"slices"

	"github.com/mpreg/mpreg/internal/registry"
)

// This file has the steps with which the supervisor replaces a running worker process. The supervisor starts the new
// process, uses Offers to check that it provides the old functions, moves the traffic with HandOver, and removes the
// old offers with Withdraw. A process has one Worker for each of its connections.

// Offers returns what the given workers offer. Each key identifies a function together with its locs, and the value is
// the function's name.
func (s *Succession) Offers(workers []*Worker) map[string]string {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()
	offers := make(map[string]string)
	for _, w := range workers {
		for g := range w.groups {
			offers[offerID(g.name, g.locs)] = g.name
		}
	}
	return offers
}

// HandOver makes calls prefer successors, the workers of a new process, to the workers of the old process.
//
// Routing keys are assigned by hashing workers' numbers. HandOver pairs old and new workers in the order of their
// numbers, and swaps the numbers of each pair. So a successor inherits its predecessor's keys, and no key of another
// worker moves. The old workers are then marked as unresponsive, which makes them a last resort. The successors have
// had that mark while on standby, to keep calls away, and now lose it.
func (s *Succession) HandOver(old, successors []*Worker) {
	p := s.pool
	p.update(func(*registry.Tx) {
		unlock := lockGroups(slices.Concat(old, successors)) // calls read the numbers under these locks
		defer unlock()
		from := p.connectedByNumber(old)
		to := p.connectedByNumber(successors)
		for i := range min(len(from), len(to)) {
			predecessor, successor := from[i], to[i]
			predecessor.number, successor.number = successor.number, predecessor.number
			p.workers[predecessor.number] = predecessor
			p.workers[successor.number] = successor
		}
		for _, w := range old {
			w.SetUnresponsive(true)
		}
		for _, w := range successors {
			w.SetUnresponsive(false)
		}
	})
}

// Withdraw removes all offers of w. Its running calls continue.
func (s *Succession) Withdraw(w *Worker) { s.pool.Unregister(w, nil) }

// connectedByNumber returns the given workers sorted by number, without any that have disconnected and so released
// their number. The caller holds p.mu.
func (p *Pool) connectedByNumber(workers []*Worker) []*Worker {
	connected := slices.DeleteFunc(slices.Clone(workers), func(w *Worker) bool { return p.workers[w.number] != w })
	slices.SortFunc(connected, func(a, b *Worker) int { return cmp.Compare(a.number, b.number) })
	return connected
}

// lockGroups locks every group that any of the workers belongs to. The caller holds Pool.mu, so no other goroutine
// locks several groups at the same time, and the arbitrary order cannot deadlock.
func lockGroups(workers []*Worker) (unlock func()) {
	locked := make(map[*group]bool)
	for _, w := range workers {
		for g := range w.groups {
			if !locked[g] {
				g.mu.Lock()
				locked[g] = true
			}
		}
	}
	return func() {
		for g := range locked {
			g.mu.Unlock()
		}
	}
}
