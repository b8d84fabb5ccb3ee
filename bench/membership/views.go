package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"
)

// viewTable is what each node knows of each other node. The contenders update it as
// they learn, and the scenarios wait until it has what they expect. It is safe
// for concurrent use.
type viewTable struct {
	size int

	mu      sync.Mutex
	cells   []cell // a row for each viewer, a column for each member
	deaths  int
	waiting []*expectation
}

// cell is what one node knows of another one.
type cell struct {
	alive   bool
	version uint64 // of the catalog; 0 if none is known
}

func newViewTable(size int) *viewTable {
	return &viewTable{size: size, cells: make([]cell, size*size)}
}

// alive records that a node takes another one for a member.
func (b *viewTable) alive(viewer, member int) {
	b.set(viewer, member, func(c *cell) { c.alive = true })
}

// gone records that a node takes another one for dead, or knows that it left.
func (b *viewTable) gone(viewer, member int) {
	b.set(viewer, member, func(c *cell) { c.alive = false })
}

// knows records that a node has a version of another node's catalog.
func (b *viewTable) knows(viewer, member int, version uint64) {
	b.set(viewer, member, func(c *cell) { c.version = max(c.version, version) })
}

func (b *viewTable) set(viewer, member int, change func(*cell)) {
	if viewer == member {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	at := &b.cells[viewer*b.size+member]
	before := *at
	change(at)
	if before.alive && !at.alive {
		b.deaths++
	}
	b.waiting = slices.DeleteFunc(b.waiting, func(e *expectation) bool {
		if e.viewers[viewer] && e.members[member] {
			e.missing += toInt(e.met(member, before)) - toInt(e.met(member, *at))
		}
		return e.settle()
	})
}

// died returns how often nodes have taken another one for gone so far.
func (b *viewTable) died() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.deaths
}

// expectation is something that several nodes should know of several members.
type expectation struct {
	views            *viewTable
	viewers, members []bool
	met              func(member int, c cell) bool
	missing          int // pairs that don't meet it yet; guarded by the view table's mu
	at               time.Time
	done             chan struct{}
}

// expect returns the expectation that all viewers know of all members except
// themselves what met asks for. It is settled when that holds for all pairs at
// once.
func (b *viewTable) expect(viewers, members []int, met func(member int, c cell) bool) *expectation {
	e := &expectation{
		views: b, viewers: make([]bool, b.size), members: make([]bool, b.size),
		met: met, done: make(chan struct{}),
	}
	for _, i := range viewers {
		e.viewers[i] = true
	}
	for _, i := range members {
		e.members[i] = true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pairs(e, func(_, _ int) { e.missing++ })
	if !e.settle() {
		b.waiting = append(b.waiting, e)
	}
	return e
}

// pairs calls each for the pairs that don't meet e. mu is held.
func (b *viewTable) pairs(e *expectation, each func(viewer, member int)) {
	for i, c := range b.cells {
		viewer, member := i/b.size, i%b.size
		if viewer != member && e.viewers[viewer] && e.members[member] && !e.met(member, c) {
			each(viewer, member)
		}
	}
}

// settle reports whether all pairs meet the expectation. The view table's mu is
// held.
func (e *expectation) settle() bool {
	if e.missing > 0 {
		return false
	}
	e.at = time.Now()
	close(e.done)
	return true
}

// isMet reports whether the expectation was met.
func (e *expectation) isMet() bool {
	select {
	case <-e.done:
		return true
	default:
		return false
	}
}

// wait returns when the expectation was met. If ctx ends before, the error says
// what is missing.
func (e *expectation) wait(ctx context.Context) (time.Time, error) {
	select {
	case <-e.done:
		return e.at, nil
	case <-ctx.Done():
	}
	b := e.views
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting = slices.DeleteFunc(b.waiting, func(o *expectation) bool { return o == e })
	if e.missing == 0 {
		return e.at, nil
	}
	example := ""
	b.pairs(e, func(viewer, member int) {
		example = fmt.Sprintf("node %d has %+v of node %d", viewer, b.cells[viewer*b.size+member], member)
	})
	return time.Time{}, fmt.Errorf("%d views are not as they should be, %s: %w", e.missing, example, ctx.Err())
}

func toInt(b bool) int {
	if b {
		return 1
	}
	return 0
}
