package route

import "slices"

// Providers returns the IDs of nodes that offer a function, one per group of targets.
func (t *Table[R]) Providers(function string) []string {
	var ids []string
	seen := make(map[string]bool)
	t.eachGroup(function, func(g *group[R]) {
		if id := g.targets[0].Node.ID; !seen[id] {
			seen[id] = true
			ids = append(ids, id)
		}
	})
	return ids
}

// Has reports whether any node provides a function.
func (t *Table[R]) Has(function string) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.functions[function] != nil
}

// EachLocs calls visit with the locs and resources of each group of a function's targets.
// A non-empty node restricts it to that node ID. visit must not call the table.
func (t *Table[R]) EachLocs(function, node string, visit func(locs []string)) {
	t.eachGroup(function, func(g *group[R]) {
		if node == "" || slices.ContainsFunc(g.targets, func(target *Target[R]) bool { return target.Node.ID == node }) {
			visit(slices.Concat(g.set.locs, g.resources.locs))
		}
	})
}

// OfferOf returns the locs of the offer that n would use for a call, which is its match
// with the fewest extra locs, and the resources of n. It returns nil if there is no
// match. It scans all offers of the function that could be the best match.
func (t *Table[R]) OfferOf(n *Node, function string, locs []string) (offered, resources []string) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	g := t.offerOf(n, function, locs)
	if g == nil {
		return nil, nil
	}
	return append([]string{}, g.set.locs...), g.resources.locs
}

// Idempotent reports whether the offer that n would use for a call is idempotent.
func (t *Table[R]) Idempotent(n *Node, function string, locs []string) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	g := t.offerOf(n, function, locs)
	return g != nil && g.targets[g.index(n)].Idempotent
}

// offerOf returns the group for [Table.OfferOf], or nil. The caller holds mu.
func (t *Table[R]) offerOf(n *Node, function string, locs []string) (best *group[R]) {
	f := t.functions[function]
	if f == nil {
		return nil
	}
	var buf, scratch [8]string
	want := distinct(buf[:0], locs)
	least := -1
	for _, sized := range f.all.sizes {
		if least >= 0 && sized.size-len(want) >= least {
			break
		}
		for _, s := range sized.sets {
			need := appendMissing(scratch[:0], s.locs, want)
			extra := sized.size - (len(want) - len(need))
			if least >= 0 && extra >= least {
				continue
			}
			for i := range s.groups {
				if g := &s.groups[i]; g.resources.has(need) && g.index(n) >= 0 {
					least, best = extra, g
				}
			}
		}
	}
	return best
}

// Closest returns the locs of the offer of a function that lacks the fewest of locs,
// together with the resources of its node. It returns nil if there is no offer.
func (t *Table[R]) Closest(function string, locs []string) []string {
	var buf [8]string
	want := distinct(buf[:0], locs)
	var best []string
	least := len(want) + 1
	t.eachGroup(function, func(g *group[R]) {
		missing := 0
		for _, loc := range want {
			_, offered := slices.BinarySearch(g.set.locs, loc)
			if !offered && !g.resources.has([]string{loc}) {
				missing++
			}
		}
		if missing < least {
			least = missing
			best = append(append([]string{}, g.set.locs...), g.resources.locs...)
		}
	})
	slices.Sort(best)
	return slices.Compact(best)
}

// eachGroup visits the groups of a function, those with the fewest locs first. visit must
// not retain a group or call the table.
func (t *Table[R]) eachGroup(function string, visit func(*group[R])) {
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

// EachMatch calls visit with the locs of the offers of a function that can serve a call with the given locs, until
// it returns false. visit must not modify them or call the table.
func (t *Table[R]) EachMatch(function string, locs []string, visit func(offered []string) bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	f := t.functions[function]
	if f == nil {
		return
	}
	candidates := f.rarest(locs, nil)
	if candidates == nil { // resources may provide the rest
		candidates = &f.all
	}
	var scratch [8]string
	for _, sized := range candidates.sizes {
		for _, s := range sized.sets {
			need := appendMissing(scratch[:0], s.locs, locs)
			if slices.ContainsFunc(s.groups, func(g group[R]) bool { return g.resources.has(need) }) && !visit(s.locs) {
				return
			}
		}
	}
}
