package worker

import (
	"context"
	"slices"
)

// A nested suspect may run on a worker whose other suspects wait for nested calls. From then on they are neighbors, and
// take turns: otherwise one could resume while the other crashes the worker, and both would be blamed.

// turn is a call's state among its neighbors. It is guarded by isolation.mu.
type turn struct {
	neighbors []*callState
	unsent    bool // it was admitted, but has not had its first turn
}

// executing reports whether the worker may be running the call's code. The caller holds isolation.mu.
func (c *callState) executing() bool { return !c.turn.unsent && !c.awaitsNested() }

// addNeighbors records the calls on w that s is admitted beside. The caller holds i.mu.
func (i *isolation) addNeighbors(s *suspect, w *Worker) {
	add := func(other *callState) {
		if !s.call.lineage().SameTree(other.lineage()) {
			s.call.turn.unsent = true
			s.call.turn.neighbors = append(s.call.turn.neighbors, other)
			other.turn.neighbors = append(other.turn.neighbors, s.call)
		}
	}
	for _, other := range i.running[w] {
		add(other.call)
	}
	for _, other := range i.hedged[w][:i.hedgedBefore(w, s.hedges+1)] {
		add(other.call)
	}
}

// removeNeighbors undoes addNeighbors for a call whose attempt has ended. The caller holds i.mu.
func (i *isolation) removeNeighbors(c *callState) {
	for _, other := range c.turn.neighbors {
		other.turn.neighbors = slices.DeleteFunc(other.turn.neighbors, func(n *callState) bool { return n == c })
	}
	i.wakeNeighbors(c)
	c.turn = turn{}
}

// wakeNeighbors makes the neighbors of c check for their turn. The caller holds i.mu.
func (i *isolation) wakeNeighbors(c *callState) {
	if len(c.turn.neighbors) > 0 && i.turnEnded != nil {
		close(i.turnEnded)
		i.turnEnded = nil
	}
}

// yield ends the turn of a call that has begun to wait for a nested one.
func (i *isolation) yield(c *callState) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.wakeNeighbors(c)
}

// takeTurn waits until no neighbor of c is executing, or for as long as a suspect may wait. Then it calls begin with i.mu
// held. It calls handOff, which may be nil, before it blocks.
func (i *isolation) takeTurn(ctx context.Context, c *callState, handOff, begin func()) {
	ended := i.tryTurn(c, begin)
	if ended == nil {
		return
	}
	if handOff != nil {
		handOff()
	}
	ctx, cancel := context.WithTimeout(ctx, patience(ctx))
	defer cancel()
	for ctx.Err() == nil {
		select {
		case <-ended:
		case <-ctx.Done():
		}
		if ended = i.tryTurn(c, begin); ended == nil {
			return
		}
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	begin()
}

// tryTurn calls begin and returns nil if no neighbor of c is executing. Otherwise it returns a channel that is closed when
// that may have changed.
func (i *isolation) tryTurn(c *callState, begin func()) <-chan struct{} {
	i.mu.Lock()
	defer i.mu.Unlock()
	if !slices.ContainsFunc(c.turn.neighbors, (*callState).executing) {
		begin()
		return nil
	}
	if i.turnEnded == nil {
		i.turnEnded = make(chan struct{})
	}
	return i.turnEnded
}
