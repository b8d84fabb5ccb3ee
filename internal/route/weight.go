package route

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/mpreg/mpreg/internal/wire"
)

// This file gives each node with a weight its share of the calls that have no key. The candidates without a weight
// form the pool, whose share is what the weights leave of 100%, and within which the ordinary rules choose.
//
// The weighted nodes and the pool race for each call. Each draws an exponentially distributed time with its share as the
// rate, and so comes first with a probability proportional to its share. That needs no state and no agreement between
// coordinators. The order of the others says who takes the call if the first cannot, again in proportion to the shares.

// These rates are too low to win against a real share. So they put a pool that has no share after the nodes that have
// one, and the nodes at 0% last of all.
const minPoolRate, minNodeRate = 1e-20, 1e-40

// weightMargin is added to the expected duration of a call whose target is compared with another racer. Unequal shares
// mean unequal queues, and a busy coordinator's own calls are far faster than those that it forwards. Without the margin,
// such differences would eject one side, and so override the weight. Errors, timeouts and hanging calls still count.
const weightMargin = 100 * time.Millisecond

// Weight returns what [Table.SetWeight] has set.
func (n *Node) Weight() wire.Weight { return wire.Weight(n.weight.Load()) }

// OutOfRotation reports whether the node has a weight of 0%.
func (n *Node) OutOfRotation() bool { return n.Weight() != 0 && n.Weight().Share() == 0 }

// SetWeight sets the weight of a node, which may be the local one. Clear it when the node is gone.
func (t *Table) SetWeight(n *Node, w wire.Weight) {
	if before := wire.Weight(n.weight.Swap(uint32(w))); before != w {
		t.weighted.Add(int32(min(w, 1)) - int32(min(before, 1)))
		t.cache.localVersion.Add(1) // any cached route may include the node
	}
}

func (t *Table) hasWeights() bool { return t.weighted.Load() != 0 }

// NewSeed returns the random number from which the commands of one request get their lots, or 0 if no node has a weight.
func (t *Table) NewSeed() uint32 {
	if !t.hasWeights() {
		return 0
	}
	return uint32(t.random())
}

// Lot returns the [Query.Lot] of the command with the given name.
func Lot(seed uint32, command string) uint32 {
	if seed == 0 {
		return 0
	}
	return uint32(mix(hashOf(command) ^ uint64(seed)))
}

// A partition divides remote candidates by whether their nodes have a weight. It is immutable.
type partition struct {
	pool     candidates
	weighted []*Target // one for each node
}

// partitioned returns the partition of c, which it computes unless c is a cached route.
func (c *candidates) partitioned() *partition {
	if c.partition != nil {
		return c.partition
	}
	p := new(partition)
	for i := range c.n {
		switch target := c.at(i); {
		case target.Node.Weight() == 0:
			p.pool.targets = append(p.pool.targets, target)
		case !slices.ContainsFunc(p.weighted, func(other *Target) bool { return other.Node == target.Node }):
			p.weighted = append(p.weighted, target)
		}
	}
	p.pool.n = len(p.pool.targets)
	return p
}

// A racer is a weighted target or, if target is nil, the pool.
type racer struct {
	target *Target
	finish float64
}

// race appends the weighted targets and the pool to the empty dst, in the order in which they finish for a lot. A node's
// time does not depend on the other candidates, so all lookups for one call agree on it.
func race(dst []racer, weighted []*Target, lot uint64) []racer {
	finish := func(name string, rate float64) float64 {
		uniform := (float64(mix(hashOf(name)^lot)>>12) + 0.5) / (1 << 52)
		return -math.Log(uniform) / rate
	}
	rest := 1.0
	for _, target := range weighted {
		share := target.Node.Weight().Share()
		rest -= share
		dst = append(dst, racer{target, finish(target.Node.ID, max(share, minNodeRate))})
	}
	dst = append(dst, racer{nil, finish("the pool", max(rest, minPoolRate))})
	slices.SortFunc(dst, func(a, b racer) int { return cmp.Compare(a.finish, b.finish) })
	return dst
}

// chooseByWeight chooses among c and local, which may be nil. It reports false if none of them has a weight.
//
// The winner of the race is a preferred target, and the next racer is its alternative; see [Table.Prefer]. So a weighted
// node is judged, ejected and probed like any other.
func (t *Table) chooseByWeight(local *Target, c *candidates, q *Query) (choice Choice, ok bool) {
	p := c.partitioned()
	weighted := append(make([]*Target, 0, 8), p.weighted...)
	if local != nil && local.Node.Weight() != 0 {
		weighted, local = append(weighted, local), nil
	}
	if len(weighted) == 0 {
		return choice, false
	}
	poolSize, afterPool := p.pool.sizeWith(local), false
	for _, r := range race(make([]racer, 0, 9), weighted, mix(uint64(cmp.Or(q.Lot, uint32(t.random()))))) {
		var next Choice
		if r.target != nil {
			next = t.choiceOf(r.target)
			next.Surplus = afterPool
		} else if next = t.chooseHolder(local, &p.pool, q); next.Target == nil {
			next = t.chooseByLoad(local, &p.pool) // which has no target if the pool is empty
		}
		afterPool = afterPool || r.target == nil
		if choice.Target != nil {
			choice.delay = max(choice.delay, weightMargin)
			next = t.Prefer(choice, next)
		}
		choice = next
		skipsJudging := choice.Alternative == nil && r.target == nil && poolSize > 1 // see chooseByLoad
		isCompared := !choice.lacksAlternative() && !choice.Alternative.Failing()
		if choice.Usable() && (isCompared || skipsJudging) {
			break
		}
	}
	if q.RequireHolder && !slices.ContainsFunc(q.Holders, func(h Holder) bool { return h.Node == choice.Target.Node.ID }) {
		return Choice{}, true
	}
	return choice, true
}
