package worker

import (
	"cmp"
	"slices"

	"github.com/mpreg/mpreg/internal/registry"
)

// Offers returns the names of the functions that workers offer, by an ID that includes their locs.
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

// HandOver makes calls prefer the workers of a new process to those of the old one, whose keys they inherit.
// No key of another worker moves.
func (s *Succession) HandOver(old, successors []*Worker) {
	p := s.pool
	p.update(func(*registry.Tx) {
		defer lockGroups(slices.Concat(old, successors))() // calls read the numbers under these locks
		from, to := p.connectedByNumber(old), p.connectedByNumber(successors)
		for i := range min(len(from), len(to)) {
			a, b := from[i], to[i]
			a.number, b.number = b.number, a.number
			p.workers[a.number] = a
			p.workers[b.number] = b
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

// connectedByNumber returns those of workers that still have their number, sorted by it. The caller holds p.mu.
func (p *Pool) connectedByNumber(workers []*Worker) []*Worker {
	connected := slices.DeleteFunc(slices.Clone(workers), func(w *Worker) bool { return p.workers[w.number] != w })
	slices.SortFunc(connected, func(a, b *Worker) int { return cmp.Compare(a.number, b.number) })
	return connected
}

// lockGroups locks all groups of workers. The caller holds Pool.mu, so that no one else locks several.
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
