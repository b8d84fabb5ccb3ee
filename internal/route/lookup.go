package route

import (
	"math/rand/v2"
	"slices"
)

// Holders returns the ids of nodes that have a function: one node for each group of its
// places.
func (t *Table[R]) Holders(function string) []string {
	var ids []string
	seen := make(map[string]bool)
	t.each(function, func(g *group[R]) {
		if id := g.places[0].Node.ID; !seen[id] {
			seen[id] = true
			ids = append(ids, id)
		}
	})
	return ids
}

// EachLocs calls visit with the locs of each group of a function's places, those of their nodes included:
// at the node with this id, or at all nodes if it is empty. visit must not call the table.
func (t *Table[R]) EachLocs(function, node string, visit func(locs []string)) {
	t.each(function, func(g *group[R]) {
		if node == "" || slices.ContainsFunc(g.places, func(p *Place[R]) bool { return p.Node.ID == node }) {
			visit(slices.Concat(g.set.own, g.resources.locs))
		}
	})
}

// sound returns a sound place of a function with all of locs for which skip is false.
// It prefers places with few locs of their own, and returns nil if there is none. It
// looks at all places, and is meant for the moment after nodes have fallen silent or
// failed.
func (t *Table[R]) sound(function string, locs []string, skip func(*Place[R]) bool) *Place[R] {
	var few, some [8]string
	want := distinct(few[:0], locs)
	var best *Place[R]
	t.each(function, func(g *group[R]) {
		if best != nil || !g.resources.has(absent(some[:0], g.set.own, want)) {
			return
		}
		start := rand.IntN(len(g.places))
		for i := range g.places {
			p := g.places[(start+i)%len(g.places)]
			if p.Sound() && !skip(p) {
				best = p
				return
			}
		}
	})
	return best
}

// OfferOf returns the locs of the offer with which a node serves a call: of its offers with all
// of locs, the one with the fewest others. resources are those of the node. It returns nil if the
// node has no such offer. It looks at all offers of the function that can have so few locs.
func (t *Table[R]) OfferOf(n *Node, function string, locs []string) (own, resources []string) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	g := t.offerOf(n, function, locs)
	if g == nil {
		return nil, nil
	}
	return append([]string{}, g.set.own...), g.resources.locs
}

// Idempotent reports whether the offer with which a node serves a call may run twice.
func (t *Table[R]) Idempotent(n *Node, function string, locs []string) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	g := t.offerOf(n, function, locs)
	return g != nil && g.places[g.index(n)].Idempotent
}

// offerOf returns the group with the offer that [Table.OfferOf] is about, or nil. mu is held.
func (t *Table[R]) offerOf(n *Node, function string, locs []string) (best *group[R]) {
	f := t.functions[function]
	if f == nil {
		return nil
	}
	var few, some [8]string
	want := distinct(few[:0], locs)
	least := -1
	for _, sized := range f.all.sizes {
		if least >= 0 && sized.size-len(want) >= least {
			break
		}
		for _, s := range sized.sets {
			need := absent(some[:0], s.own, want)
			surplus := sized.size - (len(want) - len(need))
			if least >= 0 && surplus >= least {
				continue
			}
			for i := range s.groups {
				if g := &s.groups[i]; g.resources.has(need) && g.index(n) >= 0 {
					least, best = surplus, g
				}
			}
		}
	}
	return best
}

// Closest returns the locs of the offer of a function that lacks the fewest of locs,
// together with the resources of its node. It returns nil if there is no offer.
func (t *Table[R]) Closest(function string, locs []string) []string {
	var few [8]string
	want := distinct(few[:0], locs)
	var best []string
	least := len(want) + 1
	t.each(function, func(g *group[R]) {
		lacks := 0
		for _, loc := range want {
			_, own := slices.BinarySearch(g.set.own, loc)
			if !own && !g.resources.has([]string{loc}) {
				lacks++
			}
		}
		if lacks < least {
			least = lacks
			best = append(append([]string{}, g.set.own...), g.resources.locs...)
		}
	})
	slices.Sort(best)
	return slices.Compact(best)
}

// each calls visit for all groups of a function, beginning with those that have the
// fewest locs of their own. visit must not keep the groups, and must not call the
// table.
func (t *Table[R]) each(function string, visit func(*group[R])) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	f := t.functions[function]
	if f == nil {
		return
	}
	for _, sized := range f.all.sizes {
		for _, s := range sized.sets {
			for i := range s.groups {
				visit(&s.groups[i])
			}
		}
	}
}
